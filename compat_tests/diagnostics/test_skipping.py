"""The command that stuck_record prints skips the record, and nothing that its text does not name."""

import re
import shlex
from contextlib import closing

import pytest
from confluent_kafka import Producer

from compat_tests.diagnostics.test_positions import commit, consumer, events_by_rule, read, retry, run
from pykbroker.cli.main import main
from pykbroker.diagnostics.resets import reset_advice
from pykbroker.ids import TopicPartition

pytestmark = pytest.mark.own_broker


def stuck_at(kafka, offset, group="billing", commits=None):
    """Returns the diagnosis for a consumer that keeps seeking to `offset`."""
    with consumer(kafka, group) as one:
        read(one)
        if commits is not None:
            commit(one, commits)
        for _ in range(50):  # a retry may go unsampled
            retry(kafka, one, offset)
            if event := events_by_rule(kafka).get("stuck_record"):
                return event.text
    raise AssertionError(kafka.report())


def run_command_in(text, kafka):
    program, command, *rest = shlex.split(re.search(r"stop the group and run `(.*)`", text)[1])
    assert program == "pykbroker"
    assert main([command, "-b", kafka.bootstrap_servers, "--timeout", "60", "--yes", *rest]) == 0


@pytest.mark.parametrize(
    ("group", "commits", "also"),
    [("billing", 2, []), ("-it's $HOME", 1, ["offset 1"]), ("billing", None, ["offsets 0 to 1"])],
)
def test_the_printed_command_skips_the_record(kafka, group, commits, also):
    kafka.create_topic("orders")
    for number in range(4):
        kafka.produce("orders", number)
    text = stuck_at(kafka, 2, group, commits)
    assert "To skip the record at offset 2, " in text
    assert re.findall(r"That also skips (.*?),", text) == also
    for _ in range(2):
        run_command_in(text, kafka)
    assert run(kafka, group) == [3]
    assert events_by_rule(kafka)["stuck_record"].ended


def test_the_printed_command_passes_markers_and_aborted_records(kafka):
    kafka.create_topic("orders")
    with closing(Producer(kafka.client_config() | {"transactional.id": "shop"})) as producer:
        producer.list_topics("orders", 60)
        producer.init_transactions(60)
        for is_kept in (True, False, True, True):
            producer.begin_transaction()
            producer.produce("orders", b"x")
            assert producer.flush(60) == 0
            (producer.commit_transaction if is_kept else producer.abort_transaction)(60)
    assert run(kafka, commits=1) == [0, 4, 6]
    for _ in range(5):
        events_by_rule(kafka)
        run(kafka)
    text = events_by_rule(kafka)["stuck_record"].text
    assert "got offset 1 of orders-0" in text
    assert "To skip the record at offset 4, " in text
    run_command_in(text, kafka)
    assert run(kafka) == [6]


@pytest.mark.parametrize("group", ["a\nb", "a" * 300])
def test_a_name_that_cannot_be_printed_gets_no_command(group):
    advice = reset_advice(group, TopicPartition("orders", 1), 5)
    assert advice == "stop the group and reset its offset in partition 1 to 5"
