"""The release in `pykbroker run`, `pykbroker serve`, the kit and the image."""

import subprocess
import sys

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from pykbroker.broker.config.parse import load
from pykbroker.cli.main import main
from pykbroker.cli.serve import main as serve
from pykbroker.events.removed import MAX_CLIENTS, MAX_USES, RemovedInKafka4, RemovedUses
from pykbroker.image.settings import add_defaults
from pykbroker.testing import ConfigError, KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.admin.upgrade.observation import Observation, observe_removed
from pykbroker.workbench.admin.upgrade.summary import summary

OLD_CLIENT = """
import json, os, socket
from urllib.request import Request, urlopen

def create(body):
    url = os.environ["PYKBROKER_HTTP_URL"] + "/api/kits"
    return json.load(urlopen(Request(url, body, {"Content-Type": "application/json"})))["bootstrap_servers"]

create(b'{"version": 3.9, "kafka_timing": true, "settings": {"log.message.format.version": "3.0"}}')
client = socket.create_connection(tuple(create(b"{}").split(":")))
client.sendall(bytes.fromhex("00000015 0002 0000 00000001 0003 6f6c64 ffffffff 00000000"))  # ListOffsets v0
raise SystemExit(0 if client.recv(100) else 7)
"""


@pytest.fixture
def pykbroker(tmp_path, monkeypatch):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    return [sys.executable, "-m", "pykbroker"]


def run(pykbroker, versions, script, *options):
    command = [*pykbroker, "run", "--kafka-versions", versions, *options, "--", sys.executable, "-c", script]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.returncode, done.stderr


@pytest.mark.slow
def test_a_run_on_one_release_lists_what_it_would_not_accept(pykbroker):
    options = ["--kafka-version", "3.5", "--set", "group.coordinator.append.linger.ms=1"]
    done = subprocess.run([*pykbroker, "run", *options, "--", sys.executable, "-c", ""], capture_output=True, text=True)
    assert done.returncode == 0
    assert "Apache Kafka 3.5 would have ignored these:\n  the broker setting group.coordinator.append" in done.stderr


@pytest.mark.slow
def test_the_kits_of_a_command_get_each_release(pykbroker):
    code, output = run(pykbroker, "4.4,2.8", OLD_CLIENT)
    assert output.splitlines()[-6:] == [
        "Kafka 4.4: failed, because the broker rejected ListOffsets v0 (the tests: failed with exit code 7)",
        "Kafka 2.8: passed",
        "These would stop an upgrade to Kafka 4.4:",
        "  client old used the request version ListOffsets v0",
        "  the command failed on Kafka 4.4, but passed on an older release",
        "Kafka 4.4 ignores these broker settings: log.message.format.version",
    ]
    assert code == 7


@pytest.mark.slow
def test_an_old_value_next_to_zookeeper_settings_is_listed(pykbroker):
    _, output = run(pykbroker, "3.9", "", "--set=zookeeper.connect=localhost", "--set=num.replica.fetchers=0")
    assert "setting num.replica.fetchers=0\nKafka 4.4 ignores these broker settings: zookeeper.connect" in output


@pytest.mark.slow
def test_our_own_commands_are_no_tested_client(pykbroker):
    code, output = run(pykbroker, "3.9", f"import subprocess; subprocess.check_call({[*pykbroker, 'topics']})")
    assert code == 1
    assert "passed; not tested, because none of your clients has connected\nIt is not known" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "line"),
    [
        ("--kafka-version v3.9.1 --kafka-timing --brokers 2", "Serving as Kafka 3.9\n"),
        ("--set zookeeper.connect=localhost", "Serving as Kafka 4.4, and also as Kafka 3.9-zookeeper"),
    ],
)
def test_the_start_names_the_release_once(pykbroker, options, line):
    command = [*pykbroker, *f"serve --ephemeral --port 0 --http-port off --stop-with-stdin {options}".split()]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(command, text=True, **pipes) as process:
        assert process.stdout.readline().startswith("pykbroker ready:")
        assert process.communicate()[1].count(line) == 1


@pytest.mark.parametrize(
    ("version", "hint"),
    [("7.6.1", "7.6, write 3.6"), ("confluentinc/cp-kafka:6.2.0", "write 2.8"), ("3", '"3.0" in quotes'), ("", "2.8")],
)
def test_a_wrong_version_gets_a_hint(version, hint, capsys):
    with pytest.raises(SystemExit):
        serve.parser().parse_args(["--kafka-version", version])
    assert hint in capsys.readouterr().err
    with pytest.raises(SystemExit):
        main(["run", "--kafka-versions", version, "--", "true"])
    assert hint in capsys.readouterr().err


def test_the_images_variable_changes_only_the_release():
    plain, old = {}, {"PYKBROKER_KAFKA_VERSION": '"3.9.1"\r'}
    add_defaults(plain, None)
    add_defaults(old, None)
    assert load(None, old, []).texts == {**load(None, plain, []).texts, "pykbroker.kafka.version": "3.9"}
    with pytest.raises(ConfigError, match="PYKBROKER_KAFKA_VERSION='latest'"):
        add_defaults({"PYKBROKER_KAFKA_VERSION": "latest"}, None)


def test_a_kit_takes_kafkas_timing():
    async def delay(kit):
        return kit.nodes.any().config.group_initial_rebalance_delay_ms

    with KafkaBroker(kafka_timing=True) as kafka:
        assert method(delay)(kafka) == 3000


@pytest.mark.parametrize("options", [{}, pytest.param({"brokers": 2, "process": True}, marks=pytest.mark.slow)])
def test_removed_settings_are_listed_and_the_kit_is_no_client(options):
    with KafkaBroker(version=3.9, settings={"log.segment.bytes": 50_000}, **options) as kafka:
        kafka.create_topic("own")
        kafka.produce("own", b"x")
        assert not method(observe_removed)(kafka).has_had_client
        # In a Turkish locale, librdkafka accepts the protocol only in lower case.
        admin = AdminClient(kafka.client_config() | {"client.id": "setup", "security.protocol": "plaintext"})
        admin.create_topics([NewTopic("small", 1, 1, config={"segment.bytes": "1024"})])["small"].result(60)
        kafka.kill()
        seen = method(observe_removed)(kafka)
    assert summary({"3.9": "passed"}, {}, [seen], []) == [
        "Kafka 3.9: passed",
        "These would stop an upgrade to Kafka 4.4:",
        "  client setup used the setting segment.bytes=1024",
        "  the broker's configuration used the setting log.segment.bytes=50000",
    ]


def test_replaced_and_aliased_values_are_listed():
    old = {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "num.replica.fetchers": 0}
    with KafkaBroker(version=3.9, settings=old | {"num.partitions": 2}) as kafka:
        assert {use.name for use in method(observe_removed)(kafka).uses} == {f"{n}={v}" for n, v in old.items()}


@pytest.mark.parametrize(
    ("old", "new", "last"),
    [
        ("passed", "passed", "This does not cover changed behavior"),
        ("failed", "passed", "This does not cover changed behavior"),
        ("passed", "failed", "  it failed on Kafka 4.4, but passed on an older release"),
        ("skipped", "failed", "It is not known"),
    ],
)
def test_a_failure_on_kafka_4_prevents_the_all_clear(old, new, last):
    results = {"4.4": new, "3.9": old}
    seen = [Observation(version, True, [], False) for version in results]
    assert summary(results, {"4.4": {"it": new}, "3.9": {"it": old}}, seen, [])[-1].startswith(last)


def test_the_summary_says_what_did_not_fit():
    uses = RemovedUses()
    for number in range(MAX_USES):
        uses.add(RemovedInKafka4(f"random-{number}", "request version", "Fetch v3", was_accepted=True))
    assert (len(uses.all()), uses.is_incomplete) == (MAX_CLIENTS + 1, False)
    for number in range(MAX_USES):
        uses.add(RemovedInKafka4("admin", "setting", f"segment.bytes={number}", was_accepted=True))
    *_, clients, last = summary({"3.9": "passed"}, {}, [Observation("3.9", True, uses.all(), uses.is_incomplete)], [])
    assert clients.endswith("and other clients used the request version Fetch v3")
    assert last.startswith("Incomplete:")
