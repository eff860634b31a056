"""The image's scripts have the same output and exit codes as Kafka's. With --oracle, the broker is Apache Kafka."""

import csv
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from difflib import unified_diff
from itertools import count
from pathlib import Path

import pytest
from confluent_kafka import Consumer

from compat_tests.image import script_steps
from compat_tests.java import tools
from pykbroker.client import Client
from pykbroker.image import scripts
from pykbroker.image.scripts import users
from tests.support.brokers import oracle, pykbroker

pytestmark = [pytest.mark.full, pytest.mark.java, pytest.mark.since_4_4, pytest.mark.timeout(300)]
CLASSES = {
    "acls": "AclCommand",
    "broker-api-versions": "BrokerApiVersionsCommand",
    "cluster": "ClusterTool",
    "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer",
    "console-producer": "ConsoleProducer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "get-offsets": "GetOffsetShell",
    "metadata-quorum": "MetadataQuorumCommand",
    "topics": "TopicCommand",
}
SETTINGS = (
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=1",
)
# Kafka's stack traces, log lines and advice, and our shorter versions of them.
NOISE = re.compile(r"\tat |Caused by|java\.|org\.apache|.*ERROR |.* is deprecated|.*KIP-848|WARN: No")
VARYING = re.compile(
    r"(?<=TopicId: )\S+|\b[0-9]{13}\b|(?<=HighWatermark:).*|(?<=AAAA\t)[0-9 ]+"  # ids, times, the metadata log's end
    r"|(?<=Exception: )(?!Group \S+ not found).*"  # Java's default text for an error code
)
CHANGES = {"--create", "--alter", "--delete", "--add", "--remove"}
MARKERS = count(1)
Run = Callable[[str, list[str], str], tuple[int, str]]


@pytest.fixture(scope="module")
def address(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    if request.config.getoption("--oracle"):
        with oracle(*SETTINGS) as bootstrap:
            yield bootstrap
    else:
        with pykbroker(tmp_path_factory.mktemp("scripts") / "data", *SETTINGS) as broker:
            yield broker.bootstrap


@pytest.fixture(scope="module")
def theirs() -> Iterator[Run]:
    with tools.ToolShell() as shell:
        yield lambda name, words, text: shell.call(f"org.apache.kafka.tools.{CLASSES[name]}", *words, stdin=text)


@pytest.fixture
def ours(capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Run:
    def run(name: str, words: list[str], text: str) -> tuple[int, str]:
        (tmp_path / "stdin").write_bytes(text.encode())
        with (tmp_path / "stdin").open() as stdin, monkeypatch.context() as patch:
            patch.setattr(sys, "stdin", stdin)
            patch.setattr(sys, "stderr", sys.stdout)
            return scripts.main(f"kafka-{name}", words), capfd.readouterr().out

    return run


def await_metadata(address: str) -> None:
    """Waits until the broker has applied all earlier changes. The controller acknowledges them before that."""
    entity = {"clients": "marker"}
    with Client([address], {}) as client:
        for _ in range(2):  # the first marker may be visible while other parts of its batch are still being applied
            marker = next(MARKERS)
            users.alter(client, entity, {"producer_byte_rate": str(marker)})
            while [entry.values[0].value for entry in users.find_quotas(client, entity)] != [marker]:
                pass


def transcript(run: Run, address: str, steps: str, name: str) -> list[str]:
    """Runs the steps, and returns each step followed by what it printed."""
    lines = []
    for step in steps.strip().splitlines():
        command, _, text = step.removeprefix("! ").replace("NAME", name).partition(" <<< ")
        script, *words = command.split()
        server = ["--bootstrap-server", address]
        stdin = text.replace(r"\n", "\n").replace(r"\r", "\r").replace(r"\t", "\t")
        code, output = run(script, [*words, *server] if script == "cluster" else [*server, *words], stdin)
        assert code == step.startswith("!"), f"{step}\n{output[:500]}"
        if not CHANGES.isdisjoint(words):
            await_metadata(address)
        printed = [VARYING.sub("", line) for line in output.split("\n") if not NOISE.match(line)]
        if code:  # the wording of errors is ours, except for the line that kafka-topics prints on standard output
            printed = [line for line in printed if line.startswith("Error while executing topic")]
        elif "--list" in words and script == "consumer-groups":
            printed = [" ".join(line.split()) for line in printed if line.startswith((name, "GROUP"))]
        elif script == "acls":  # Kafka's order is that of a hash table
            printed = sorted(map(str.strip, printed))
        elif script == "topics":
            printed = [
                re.sub(r"(?<=Configs: ).*", lambda configs: str(sorted(configs[0].split(","))), line)
                for line in printed
            ]
        lines += [f"$ {step}", *(line.replace(name, "NAME") for line in printed)]
    return lines


def assert_same(ours: list[str], theirs: list[str]) -> None:
    assert ours == theirs, "\n".join(unified_diff(theirs, ours, "Kafka", "pykbroker", lineterm="", n=2))


@pytest.mark.parametrize("subject", ["TOPICS", "RECORDS", "GROUPS", "CONFIGS", "ACLS", "CLUSTER"])
def test_the_output_equals_kafkas(subject: str, ours: Run, theirs: Run, address: str) -> None:
    steps, suffix = getattr(script_steps, subject), subject.lower()
    assert_same(transcript(ours, address, steps, f"p-{suffix}"), transcript(theirs, address, steps, f"j-{suffix}"))


def test_each_tool_reads_the_offsets_that_the_other_exports(ours: Run, theirs: Run, address: str, tmp_path) -> None:
    steps = "topics --create --topic NAME\nconsole-producer --topic NAME --sync <<< 1\\n2\\n3"
    transcript(ours, address, steps, "file")
    offsets = {"plain": 0, 'a, "b"': 1, "=1+1": 2, "'=1+1": 3}
    reset = ["--bootstrap-server", address, "--reset-offsets"]
    for name, offset in offsets.items():
        ours("consumer-groups", [*reset, f"--group={name}", "--topic=file", f"--to-offset={offset}", "--execute"], "")

    def export(run: Run, *target: str) -> str:
        groups = [f"--group={name}" for name in offsets]
        code, output = run("consumer-groups", [*reset, *groups, *target, "--dry-run", "--export"], "")
        assert code == 0, output
        return output

    def read(run: Run, text: str) -> list[str]:
        (tmp_path / "offsets.csv").write_text(text, encoding="utf-8")
        return sorted(filter(None, export(run, f"--from-file={tmp_path / 'offsets.csv'}").splitlines()))

    our_file, their_file = (export(run, "--all-topics", "--to-current") for run in (ours, theirs))
    assert set(our_file.splitlines()) - set(their_file.splitlines()) == {"''=1+1,file,0,2", "'=1+1,file,0,3"}
    assert read(ours, their_file) == read(ours, our_file) == sorted(filter(None, our_file.splitlines()))
    # Kafka's tool does not know the escape. It reports that group, and reads the others.
    assert sorted(csv.reader(read(theirs, our_file))) == [
        ["'=1+1", "file", "0", "3"],
        ["Error: No reset plan for group =1+1 found."],
        ['a, "b"', "file", "0", "1"],
        ["plain", "file", "0", "0"],
    ]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_an_active_group_is_described_but_not_modified(protocol: str, ours: Run, theirs: Run, address: str) -> None:
    name = f"active-{protocol}"
    transcript(ours, address, "topics --create --topic NAME --partitions 2", name)
    settings = {"bootstrap.servers": address, "group.id": name, "group.protocol": protocol, "enable.auto.commit": False}
    with closing(Consumer(settings)) as consumer:
        consumer.subscribe([name])
        state = "consumer-groups --describe --group NAME --state"
        while len(consumer.assignment()) < 2 or " Stable " not in "".join(transcript(ours, address, state, name)):
            consumer.poll(0.05)
        steps = script_steps.ACTIVE_GROUP
        assert_same(transcript(ours, address, steps, name), transcript(theirs, address, steps, name))
