"""Records that keep their old timestamps outlast the checks of retention, or their load is rejected."""

import re
import shlex
import time

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.local.project import kit_project
from pykbroker.workbench.loading.limits import Limits
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import VALUE, SavedSchema
from pykbroker.workbench.web.api.topics.changing import configure_topic
from tests.workbench.loading import front_ends
from tests.workbench.loading.front_ends import TOPIC, outcome_of, said_by

HOUR, DAY = 3_600_000, 86_400_000
NOW = int(time.time() * 1000)
OLD = NOW - 30 * DAY
KEPT = {"retention.ms": "-1"}
SPELLINGS = {"command": "use --now", "pipe": "use --now", "kit": "use `now=True`", "page": "use `now`"}


def write_saved(path, timestamps, settings=None, schemas=()):
    """Gives each record a partition of its own, because a newer record keeps its whole segment."""
    records = (NewRecord(b"v", b"%d" % number, [], number, each) for number, each in enumerate(timestamps))
    head = saved_topic.head_line(TOPIC, len(timestamps), settings or {}, schemas)
    path.write_text("".join([head, *map(saved_topic.record_line, records), saved_topic.END_LINE]), "utf-8")
    return path


@pytest.fixture
def file(tmp_path):
    return write_saved(tmp_path / "a.kafka", [NOW, OLD])


def declare(file, *lines):
    (project := file.with_name("pykbroker.toml")).write_text(
        "\n".join([f"[topics.{TOPIC}]", f"records = '{file.name}'", *lines])
    )
    return project


def retained(kafka):
    kafka.clock.advance(minutes=6)
    return sorted(record.timestamp for record in kafka.records(TOPIC))


@pytest.mark.parametrize(
    ("configs", "age", "expected"),
    [
        ({"retention.ms": 7 * DAY}, 6 * DAY, False),
        ({"retention.ms": 7 * DAY}, 7 * DAY - HOUR, True),
        ({"retention.ms": 1000 * DAY}, 998 * DAY, False),
        ({"retention.ms": 1000}, 0, False),
        ({"retention.ms": -1}, 10_000 * DAY, False),
        ({"retention.ms": DAY}, 10_000 * DAY + 1, False),  # the timestamp -1
        ({"retention.ms": DAY, "cleanup.policy": "compact"}, 2 * DAY, False),
        ({"retention.ms": DAY, "cleanup.policy": "compact,delete"}, 2 * DAY, True),
        ({"retention.ms": DAY, "message.timestamp.type": "LogAppendTime"}, 2 * DAY, False),
    ],
)
def test_which_records_would_expire(configs, age, expected):
    limits = Limits({"cleanup.policy": "delete"} | {name: str(value) for name, value in configs.items()})
    assert limits.would_expire(10_000 * DAY - age, 10_000 * DAY) == expected


@pytest.mark.slow
@pytest.mark.parametrize("front_end", ["command", "pipe", "kit"])
@pytest.mark.parametrize("saved", [{}, {"retention.ms": str(DAY)}])
def test_a_topic_that_the_load_creates_keeps_old_records(file, front_end, saved):
    with KafkaBroker(settings={"log.retention.hours": 48}) as kafka:
        assert "t gets retention.ms=-1" in said_by(front_end, kafka, write_saved(file, [NOW, OLD], saved))
        assert (retained(kafka), kafka.describe_topic(TOPIC).settings) == ([OLD, NOW], KEPT)


@pytest.mark.slow
@pytest.mark.parametrize("front_end", SPELLINGS)
@pytest.mark.parametrize("step", ["retention", "now"])
def test_a_rejected_load_writes_nothing_and_names_steps_that_work(kafka, file, front_end, step):
    write_saved(file, [NOW, OLD], schemas=[SavedSchema("t-value", 1, 1, None, "AVRO", '"int"', used_by=(VALUE,))])
    kafka.create_topic(TOPIC, 2, settings={"retention.ms": DAY})
    said = said_by(front_end, kafka, file)
    assert all(part in said for part in ("30 days old", "retention.ms=-1", SPELLINGS[front_end])), said
    assert kafka.records(TOPIC) == kafka.records("_schemas") == []
    if step == "retention" and (advice := re.search("run `pykbroker (.*?)`", said)):
        front_ends.run(kafka, *shlex.split(advice[1]))
    elif step == "retention":
        kafka._call(configure_topic, TOPIC, KEPT)
    getattr(front_ends, front_end)(kafka, file, {"now": True} if step == "now" else {})
    timestamps = retained(kafka)
    assert (len(timestamps), OLD in timestamps) == (2, step == "retention")


@pytest.mark.slow
@pytest.mark.parametrize("front_end", [*SPELLINGS, "project"])
def test_only_a_kit_and_a_project_lift_the_default_of_a_declared_topic(file, front_end):
    outcome = outcome_of(front_end, file, partitions=2)
    expected = (False, 2, KEPT) if front_end in ("kit", "project") else (True, 0, {})
    assert (outcome.has_failed, len(outcome.records), outcome.configs) == expected


def test_a_kit_keeps_a_retention_that_is_set_on_the_broker(file):
    with KafkaBroker(topics={TOPIC: 2}, settings={"log.retention.hours": 48}) as kafka:
        with pytest.raises(ValueError, match="is 2 days"):
            kafka.load(file)
        kafka.load(file, "source")
        with pytest.raises(ValueError, match=r"retention\.ms=-1$"):  # copy() has no `now`
            kafka.copy("source", TOPIC)
        assert kafka.records(TOPIC) == []


@pytest.mark.parametrize("exists", [False, True])
def test_clear_undoes_the_lift_of_a_load(kafka, file, exists):
    if exists:
        kafka.create_topic(TOPIC)
    kafka.load(file, TOPIC)
    assert kafka.describe_topic(TOPIC).settings == KEPT
    kafka.clear()
    assert kafka.describe_topic(TOPIC).settings == {}


def test_an_advanced_clock_does_not_age_the_records_of_a_file(kafka, file):
    kafka.create_topic(TOPIC, settings={"retention.ms": DAY})
    kafka.clock.advance(days=2)
    kafka.load(write_saved(file, [NOW]))
    assert retained(kafka) == [NOW]


@pytest.mark.parametrize("saved", [{}, {"retention.ms": str(DAY)}])
def test_a_project_keeps_old_records_also_after_clear(file, saved):
    with KafkaBroker(project=declare(write_saved(file, [NOW, OLD], saved))) as kafka:
        assert retained(kafka) == [OLD, NOW]
        kafka.clear()
        kafka.load(file)
        assert (retained(kafka), kafka.describe_topic(TOPIC).settings) == ([OLD, NOW], KEPT)


@pytest.mark.parametrize("chosen", ['config = { "retention.ms" = "1d" }', '[settings]\n"log.retention.hours" = 24'])
def test_a_kit_lifts_the_retention_of_its_project_only_for_old_records(file, chosen, caplog):
    with KafkaBroker(project=declare(file, chosen)) as kafka:
        assert (retained(kafka), kafka.describe_topic(TOPIC).settings) == ([OLD, NOW], KEPT)
    notice = f"t gets retention.ms=-1 instead of {DAY}"
    assert caplog.text.count(notice) == 1
    assert notice in kit_project(str(file.with_name("pykbroker.toml"))).notices[-1]  # pytest and `run` print these
    declared = {"retention.ms": str(DAY)} if chosen.startswith("config") else {}
    for timestamp, lines in ((OLD, ["now = true", chosen]), (NOW, [chosen])):
        with KafkaBroker(project=declare(write_saved(file, [timestamp]), *lines)) as kafka:
            assert (len(retained(kafka)), kafka.describe_topic(TOPIC).settings) == (1, declared)


def test_a_kit_accepts_records_of_its_project_that_have_grown_too_old_to_write(file):
    with KafkaBroker(project=declare(file, 'config = { "message.timestamp.before.max.ms" = "1d" }')) as kafka:
        assert retained(kafka) == [OLD, NOW]


SMALL = {"retention.bytes": "2000", "segment.bytes": "1048576"}


def write_large(path, settings=None, partitions=1):
    """Writes 3,000 bytes of new records."""
    records = (NewRecord(b"v" * 100, None, [], number % partitions, NOW) for number in range(30))
    head = saved_topic.head_line(TOPIC, partitions, settings or {}, ())
    path.write_text("".join([head, *map(saved_topic.record_line, records), saved_topic.END_LINE]), "utf-8")
    return path


@pytest.mark.slow
@pytest.mark.parametrize("front_end", ["command", "pipe", "kit", "project"])
@pytest.mark.parametrize(("partitions", "kept"), [(1, "-1"), (2, "2000")])
def test_a_new_topic_has_no_size_limit_that_one_partition_exceeds(file, front_end, partitions, kept):
    outcome = outcome_of(front_end, write_large(file, SMALL, partitions))
    assert (len(outcome.records), outcome.configs["retention.bytes"]) == (30, kept)
    assert "t: t gets" not in outcome.said


@pytest.mark.slow
@pytest.mark.parametrize("front_end", SPELLINGS)
def test_an_existing_topic_rejects_more_than_a_partition_keeps(kafka, file, front_end):
    kafka.create_topic(TOPIC, 1, settings=SMALL)
    said = said_by(front_end, kafka, write_large(file, partitions=2))
    assert "retention.bytes=-1" in said
    assert kafka.records(TOPIC) == []
    if advice := re.search("run `pykbroker (.*?)`", said):
        front_ends.run(kafka, *shlex.split(advice[1]))
    else:
        kafka._call(configure_topic, TOPIC, {"retention.bytes": "-1"})
    getattr(front_ends, front_end)(kafka, file, {})
    assert len(retained(kafka)) == 30


@pytest.mark.parametrize(
    "chosen", ['config = { "retention.bytes" = 2000 }', '[settings]\n"log.retention.bytes" = 2000']
)
def test_a_project_whose_size_limit_is_too_small_does_not_start(file, chosen):
    with (
        pytest.raises(ConfigError, match=r'`"retention.bytes" = -1`'),
        KafkaBroker(project=declare(write_large(file), chosen)),
    ):
        pass
