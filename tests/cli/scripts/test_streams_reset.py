"""kafka-streams-application-reset. compat_tests/streams/test_reset.py compares it with Kafka's."""

from pathlib import Path

import pytest

from pykbroker.cli.main import main
from pykbroker.cli.scripts import streams_reset
from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, offsets

pytestmark = pytest.mark.slow
INTERNAL = [
    "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
    "app-join-subscription-registration-topic",
    "app-store-changelog",
    "app-store-repartition",
]
OTHERS = ["app-output", "apple-store-changelog", "in", "through"]


@pytest.fixture
def kafka():
    with KafkaBroker() as broker:
        for name in INTERNAL + OTHERS:
            broker.create_topic(name, partitions=1)
        for second in range(1, 6):
            broker.produce("in", "x", timestamp=second * 1000)
        broker.produce("through", "x")
        with Client([broker.bootstrap_servers], {}) as client:
            offsets.commit(client, "app", {TopicPartition("in", 0): 4})
        yield broker


@pytest.fixture
def reset(kafka, capsys, tmp_path, monkeypatch):
    def call(line, code=0):
        actual = main(f"kafka-streams-application-reset --application-id app {line}".split())
        output = "".join(capsys.readouterr())
        assert actual == code, output
        return output

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(streams_reset, "DEFAULT_SERVER", kafka.bootstrap_servers)
    Path("plan.csv").write_text("in,0,3\n")
    return call


def state(kafka):
    return sorted(kafka.topics()), kafka.committed("app", "in")


def test_a_reset_rewinds_the_input_deletes_only_internal_topics_and_names_the_state_dir(kafka, reset):
    output = reset("--input-topics in --intermediate-topics through")
    assert state(kafka) == (OTHERS, {0: 0})
    assert kafka.committed("app", "through") == {0: 1}
    assert "Topic: in Partition: 0 Offset: 0\n" in output
    assert "delete the folder app in its state.dir" in output


def test_each_target_sets_its_offset(kafka, reset):
    for target, offset in [
        ("--shift-by -3", 1),
        ("--to-latest", 5),
        ("--to-offset 2", 2),
        ("--to-offset 9", 5),
        ("--shift-by -9", 0),
        ("--from-file plan.csv", 3),
        ("--to-datetime 1970-01-01T00:00:01.500", 1),
        ("--by-duration PT1H", 5),
        ("--to-earliest", 0),
    ]:
        reset(f"--input-topics in {target}")
        assert kafka.committed("app", "in") == {0: offset}, target


def test_named_topics_limit_what_is_deleted(kafka, reset):
    reset("--internal-topics app-store-changelog")
    assert set(INTERNAL) - set(kafka.topics()) == {"app-store-changelog"}
    assert "Topic: typo\n" in reset("--input-topics in,typo,app-store-repartition", 1)
    assert state(kafka) == (sorted([*OTHERS, "app-store-repartition"]), {0: 0})


def test_invalid_arguments_change_nothing(kafka, reset):
    before = state(kafka)
    assert "option: app-output." in reset("--input-topics in --internal-topics app-output", 1)
    assert "lacks a line through,0,OFFSET" in reset("--input-topics in,through --from-file plan.csv", 1)
    assert "not allowed with" in reset("--input-topics in --to-latest --shift-by 1", 1)
    assert state(kafka) == before


def test_only_force_without_a_dry_run_removes_a_member(kafka, reset):
    before = state(kafka)
    protocols = [JoinGroupRequestProtocol("stream", b"")]
    join = JoinGroupRequest("app", 300_000, 300_000, protocol_type="consumer", protocols=protocols)
    with Client([kafka.bootstrap_servers], {}) as client:
        assert client.send_to_coordinator(join, "app", max_version=3).error_code == 0
    dry = reset("--input-topics in --force --dry-run")
    assert "Offset: 0" in dry
    assert "state.dir" not in dry
    assert "add --force" in reset("--input-topics in", 1)
    assert state(kafka) == before
    reset("--input-topics in --force")
    assert state(kafka) == (OTHERS, {0: 0})
