"""Correct services on kafka-python."""

from contextlib import closing, suppress
from itertools import islice

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import CommitFailedError, KafkaError

READING = {"auto_offset_reset": "earliest", "isolation_level": "read_committed", "fetch_max_wait_ms": 50}


def consumer_for(settings, topic, group, *, auto_commit=False):
    return closing(KafkaConsumer(topic, **settings, **READING, group_id=group, enable_auto_commit=auto_commit))


def records(consumer, stopping):
    while not stopping.is_set():
        for batch in consumer.poll(timeout_ms=100, max_records=1).values():
            yield from batch


def send_mails(settings, stopping, sent, *, auto_commit=False):
    """Sends one mail for each signup: at least once, with deduplication."""
    with consumer_for(settings, "signups", "mailer", auto_commit=auto_commit) as consumer:
        for signup in records(consumer, stopping):
            if signup.value not in sent:
                sent.append(signup.value)
            if not auto_commit:
                with suppress(CommitFailedError):  # the next poll rejoins the group
                    consumer.commit()


def ship(settings, stopping):
    """Writes at least one shipment for each order."""
    with closing(KafkaProducer(**settings)) as producer, consumer_for(settings, "orders", "shipping") as consumer:
        for order in records(consumer, stopping):
            producer.send("shipments", order.value).get()
            with suppress(CommitFailedError):
                consumer.commit()


def bill(settings, stopping):
    """Writes exactly one bill for each order. After an error, new clients continue at the committed offsets."""
    while not stopping.is_set():
        with (
            suppress(KafkaError),
            closing(KafkaProducer(**settings, transactional_id="billing")) as producer,
            consumer_for(settings, "orders", "billing") as consumer,
        ):
            producer.init_transactions()
            for order in records(consumer, stopping):
                offsets = {TopicPartition("orders", order.partition): OffsetAndMetadata(order.offset + 1, "", -1)}
                producer.begin_transaction()
                producer.send("bills", order.value).get()
                producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
                producer.commit_transaction()


def publish(settings, account, states):
    """Writes the states of an account, once each and in order."""
    with closing(KafkaProducer(**settings, enable_idempotence=True)) as producer:
        for future in [producer.send("accounts", state, key=account) for state in states]:
            future.get()


def export(settings, topic):
    """Returns the values that the topic has now."""
    values = []
    with closing(KafkaConsumer(**settings, **READING)) as consumer:
        ends = consumer.end_offsets([TopicPartition(topic, number) for number in consumer.partitions_for_topic(topic)])
        consumer.assign(list(ends))
        while any(consumer.position(partition) < end for partition, end in ends.items()):
            values += [record.value for batch in consumer.poll(timeout_ms=1000).values() for record in batch]
    return values


def first_price(settings):
    """Returns a list with the first price, as a job that is a member of a group."""
    with closing(KafkaConsumer("prices", **settings, **READING, group_id="job")) as consumer:
        return [record.value for record in islice(consumer, 1)]
