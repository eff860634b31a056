"""Runs the steps with either implementation of the scripts, and removes what varies between runs from their output."""

import re
from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from difflib import unified_diff
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from confluent_kafka import Consumer

from compat_tests.scripts.steps import ACTIVE_GROUP, SUBJECTS
from pykbroker.cli.scripts import users
from pykbroker.workbench.client import Client
from tests.support.golden_data import ROOT
from tests.support.topic_logs import golden_directory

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
    r"|(?<=CONTROLLER://127.0.0.1:)[0-9]+"
    r"|(?<= )(rdkafka-\S{36}|\S{22})(?= /127)"  # member ids
    r'|(?<="log_dirs":)[^}]*'  # Kafka 4 prints the paths, and ours prints "any"
    r"|(?<=Exception: )(?!Group \S+ not found).*"  # Java's default text for an error code
)
CHANGES = {"--create", "--alter", "--delete", "--add", "--remove", "--throttle", "--verify", "--cancel"}
MARKERS = count(1)
Run = Callable[[str, list[str], str], tuple[int, str]]


def await_metadata(address: str) -> None:
    """Waits until the broker has applied all earlier changes. The controller acknowledges them before that."""
    entity = {"clients": "marker"}
    with Client([address], {}) as client:
        for _ in range(2):  # the first marker may be visible while other parts of its batch are still being applied
            marker = next(MARKERS)
            users.alter(client, entity, {"producer_byte_rate": str(marker)})
            while [entry.values[0].value for entry in users.find_quotas(client, entity)] != [marker]:
                pass


def run_with_files(run: Run, script: str, words: list[str], text: str) -> tuple[int, str]:
    """Runs a script, after replacing FILE and DATA/ in its arguments with temporary files."""
    with TemporaryDirectory() as folder:
        file, data = Path(folder, "input.json"), f"{folder}/data/"
        file.write_text(text, encoding="utf-8")
        if script == "dump-log":
            golden_directory("clean", Path(folder))
        words = [str(file) if word == "FILE" else word.replace("DATA/", data) for word in words]
        code, output = run(script, words, text)
    return code, output.replace(data, "DATA/")


def run_steps(run: Run, address: str, steps: str, name: str) -> list[str]:
    """Returns each step, followed by its output and its exit code."""
    with Client([address], {}) as client:
        cluster_id = client.metadata([]).cluster_id
    port = re.compile(rf"(?<=127.0.0.1[: ]){address.rpartition(':')[2]}")
    lines = []
    for step in steps.strip().splitlines():
        command, _, text = step.lstrip("!~ ").replace("NAME", name).partition(" <<< ")
        script, *words = command.split()
        server = [] if script == "dump-log" else ["--bootstrap-server", address]
        stdin = text.replace(r"\n", "\n").replace(r"\r", "\r").replace(r"\t", "\t")
        arguments = [*words, *server] if script == "cluster" else [*server, *words]
        code, output = run_with_files(run, script, arguments, stdin)
        assert bool(code) == step.startswith("!"), f"{step}\n{output[:500]}"
        if not CHANGES.isdisjoint(words):
            await_metadata(address)
        output = port.sub("PORT", output).replace(cluster_id, "CLUSTER").replace(name, "NAME")
        printed = [VARYING.sub("*", line) for line in output.split("\n") if not NOISE.match(line)]
        if code:  # the wording of errors is ours, except for the line that kafka-topics prints on standard output
            printed = [line for line in printed if line.startswith("Error while executing topic")]
        elif step.startswith("~"):
            printed = by_partition(printed)
        elif "--list" in words and script == "consumer-groups":
            printed = [" ".join(line.split()) for line in printed if line.startswith(("NAME", "GROUP"))]
        elif script == "acls":  # Kafka's order is that of a hash table
            printed = sorted(map(str.strip, printed))
        elif script == "topics":
            printed = [sort_list(line, r"(?<=Configs: ).*", ",") for line in printed]
        elif script == "configs":
            printed = [sort_list(line, r"SCRAM-SHA.*", ", ") for line in printed]
        lines += [f"$ {step}", *printed, f"exit {code}"]
    return lines


def sort_list(line: str, pattern: str, separator: str) -> str:
    """Sorts the list that `pattern` matches, because Kafka prints it in no fixed order."""
    return re.sub(pattern, lambda match: separator.join(sorted(match[0].split(separator))), line)


def by_partition(printed: list[str]) -> list[str]:
    """Returns one line with the values of each partition, without the partition's number."""
    values = defaultdict(list)
    for partition, value in (line.split("\t") for line in printed if line.startswith("Partition:")):
        values[partition].append(value)
    return sorted(f"Partition:*\t{' '.join(partition)}" for partition in values.values())


def transcript(run: Run, address: str, subject: str, letter: str) -> list[str]:
    """Runs a subject's steps. `letter` keeps the runs on one broker apart, without changing the widths of tables."""
    steps, name = SUBJECTS[subject], f"{letter}-{subject}"
    if steps != ACTIVE_GROUP:
        return run_steps(run, address, steps, name)
    run_steps(run, address, "topics --create --topic NAME --partitions 2", name)
    protocol = subject.removeprefix("live-")
    settings = {"bootstrap.servers": address, "group.id": name, "group.protocol": protocol, "enable.auto.commit": False}
    with closing(Consumer(settings)) as consumer:
        consumer.subscribe([name])
        state = "consumer-groups --describe --group NAME --state"
        while len(consumer.assignment()) < 2 or " Stable " not in "".join(run_steps(run, address, state, name)):
            consumer.poll(0.05)
        return run_steps(run, address, steps, name)


def recording(subject: str) -> Path:
    return ROOT / "scripts" / f"{subject}.txt"


def assert_as_recorded(lines: list[str], subject: str) -> None:
    recorded = recording(subject).read_text(encoding="utf-8").splitlines()
    difference = "\n".join(unified_diff(recorded, lines, "Kafka's recording", "this run", lineterm="", n=4))
    assert not difference, f"{difference}\nIf the steps have changed, run `python -m compat_tests.scripts.record`."
