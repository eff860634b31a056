"""Dead letter queues of share groups (KIP-1191), with the behaviour of Apache Kafka 4.4.0."""

import pytest

from pykbroker.protocol.enums import ConfigSource
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.share_acknowledge import AcknowledgementBatch, AcknowledgePartition, AcknowledgeTopic
from pykbroker.record.builder import build_batch
from tests.support.requests.asker import Asker, batch, produce
from tests.support.requests.cluster_asker import metadata, topics_of, unique
from tests.support.requests.configs import BROKER, DONE, GROUP, TOPIC, entries
from tests.support.requests.dead_letters import DELIVERED_TOO_OFTEN, REJECTED, DeadLetters, alter
from tests.support.requests.share_member import ACCEPT, GAP, REJECT, RELEASE, Member
from tests.support.requests.share_state import Batch, batches
from tests.support.waiting import eventually

pytestmark = pytest.mark.since_4_4

AVAILABLE, ACKNOWLEDGED, ARCHIVED = 0, 2, 4
OF_TOPIC = ConfigSource.TOPIC_CONFIG


def fill(shared: DeadLetters, count: int) -> None:
    assert produce(shared.asker, shared.topic, [(0, batch(count))])[0].error_code == 0


def stored(shared: DeadLetters, *expected: Batch) -> None:
    """Waits until the share partition's persisted state has the `expected` batches."""
    eventually(lambda: batches(shared.state.read()), lambda found: found == list(expected))


def taken(shared: DeadLetters, count: int) -> Member:
    """Produces one batch of `count` records and returns a member that has acquired them."""
    fill(shared, count)
    member = shared.member()
    assert member.take() == [(0, count - 1, 1)]
    return member


def test_each_rejected_record_gets_a_dead_letter(sharing: Asker) -> None:
    shared = DeadLetters(sharing)
    ann = taken(shared, 6)
    assert ann.acknowledged((0, 0, [RELEASE]), (1, 2, [REJECT]), (3, 3, [GAP]), (4, 4, [ACCEPT])) == (0, None)
    letters = shared.letters(2)
    assert [letter.headers for letter in letters] == [shared.letter(offset, 1, REJECTED) for offset in (1, 2)]
    assert {(letter.key, letter.value) for letter in letters} == {(None, None)}
    stored(shared, (0, 0, AVAILABLE, 1), (1, 3, ARCHIVED, 1), (4, 4, ACKNOWLEDGED, 1))


def test_a_record_at_the_delivery_limit_gets_a_dead_letter(sharing: Asker) -> None:
    shared = DeadLetters(sharing, share_delivery_count_limit="2")
    ann = taken(shared, 2)
    assert ann.acknowledged((0, 1, [RELEASE])) == (0, None)
    assert ann.take() == [(0, 1, 2)]
    assert ann.acknowledged((0, 1, [RELEASE, REJECT])) == (0, None)
    first, second = shared.letters(2)
    assert first.headers == shared.letter(0, 2, DELIVERED_TOO_OFTEN)
    assert second.headers == shared.letter(1, 2, REJECTED)


def test_dead_letters_copy_key_and_value_when_enabled(sharing: Asker) -> None:
    """Headers are not copied. Copying also works from a compressed batch."""
    shared = DeadLetters(sharing, errors_deadletterqueue_copy_record_enable="true")
    for codec, records in ((0, [(b"k", b"v"), (None, b"w")]), (1, [(b"l", None), (b"m", b"")])):
        data = build_batch([(*record, [("h", b"x")], 1_700_000_000_000) for record in records], codec=codec)
        assert produce(sharing, shared.topic, [(0, bytes(data))])[0].error_code == 0
    ann = shared.member()
    assert ann.take() == [(0, 3, 1)]
    assert ann.acknowledged((0, 3, [REJECT])) == (0, None)
    letters = shared.letters(4)
    assert [(letter.key, letter.value) for letter in letters] == [(b"k", b"v"), (None, b"w"), (b"l", None), (b"m", b"")]
    assert [letter.headers for letter in letters] == [shared.letter(offset, 1, REJECTED) for offset in range(4)]


def test_dead_letter_partition_follows_the_source_partition(sharing: Asker) -> None:
    """The partition number wraps around if the dead letter topic has fewer partitions."""
    topic = sharing.create(4)
    shared = DeadLetters(sharing, partitions=2, topic=topic)
    ann = shared.member()
    assert shared.state.initialize(3).error_code == 0
    assert produce(sharing, topic, [(3, batch())])[3].error_code == 0
    eventually(lambda: ann.fetch(partitions=[3]), lambda answer: bool(answer.responses[0].partitions[0].records))
    rows = [AcknowledgePartition(3, [AcknowledgementBatch(0, 0, [REJECT])])]
    assert ann.acknowledge(topics=[AcknowledgeTopic(topic.id, rows)]).responses[0].partitions[0].error_code == 0
    (letter,) = shared.letters(1, partition=1)
    assert letter.headers == shared.letter(0, 1, REJECTED, partition=3)


def test_dead_letter_batches_respect_max_message_bytes(sharing: Asker) -> None:
    shared = DeadLetters(sharing)
    assert alter(sharing, TOPIC, shared.queue.name, max_message_bytes="2000") == DONE
    ann = taken(shared, 40)
    assert ann.acknowledged((0, 39, [REJECT])) == (0, None)
    letters = shared.letters(40)
    assert [letter.headers for letter in letters] == [shared.letter(offset, 1, REJECTED) for offset in range(40)]
    assert len(shared.batches()) > 3
    stored(shared, (0, 39, ARCHIVED, 1))


@pytest.mark.parametrize("reason", ["missing", "not enabled", "other prefix"])
def test_records_are_archived_even_without_a_usable_dead_letter_topic(sharing: Asker, reason: str) -> None:
    shared = DeadLetters(sharing, partitions=0 if reason == "missing" else 1)
    if reason == "not enabled":
        assert alter(sharing, TOPIC, shared.queue.name, errors_deadletterqueue_group_enable="false") == DONE
    if reason == "other prefix":
        other = sharing.create(1, unique("letters"), errors_deadletterqueue_group_enable="true")
        shared.queue = other
        shared.configure(errors_deadletterqueue_topic_name=other.name)
    ann = taken(shared, 2)
    assert ann.acknowledged((0, 0, [REJECT])) == (0, None)
    stored(shared, (0, 0, ARCHIVED, 1))
    if reason != "missing":
        assert shared.found() == []


def test_a_missing_dead_letter_topic_is_created_when_enabled(sharing: Asker) -> None:
    assert alter(sharing, BROKER, "", errors_deadletterqueue_auto_create_topics_enable="true") == DONE
    try:
        shared = DeadLetters(sharing, partitions=0)
        ann = taken(shared, 1)
        assert ann.acknowledged((0, 0, [REJECT])) == (0, None)
        name = shared.queue.name
        found = eventually(lambda: topics_of(metadata(sharing, [name]))[name], lambda topic: topic.error_code == 0)
        shared.queue = shared.queue._replace(id=found.topic_id)
        (letter,) = shared.letters(1)
        assert letter.headers == shared.letter(0, 1, REJECTED)
        own = {key: value for key, (value, source, _) in entries(sharing, TOPIC, name).items() if source == OF_TOPIC}
        assert own == {"errors.deadletterqueue.group.enable": "true", "message.timestamp.type": "CreateTime"}
    finally:
        assert alter(sharing, BROKER, "", errors_deadletterqueue_auto_create_topics_enable="false") == DONE


def test_internal_topic_names_are_rejected_as_dead_letter_topics(sharing: Asker) -> None:
    code, message = alter(sharing, GROUP, unique("group"), errors_deadletterqueue_topic_name="__mine")
    assert code == E.INVALID_CONFIG
    assert message == "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'"
