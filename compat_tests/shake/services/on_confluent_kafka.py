"""Correct services on confluent-kafka. `settings` may select the group protocol."""

import json
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

LOST_MEMBERSHIP = (
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.STALE_MEMBER_EPOCH,
    KafkaError._ASSIGNMENT_LOST,
)


def consumer_for(settings, group, *, auto_commit=False):
    reading = {"auto.offset.reset": "earliest", "fetch.wait.max.ms": 50, "enable.auto.commit": auto_commit}
    return closing(Consumer({**settings, **reading, "group.id": group}))


def producer_for(settings, more):
    return Producer({name: value for name, value in settings.items() if name != "group.protocol"} | more)


def messages(consumer, stopping):
    while not stopping.is_set():
        if (message := consumer.poll(0.05)) is not None:
            if message.error():
                raise KafkaException(message.error())
            yield message


def commit(consumer, *message):
    """Commits the message, or without one the position in each partition."""
    try:
        consumer.commit(*message, asynchronous=False)
    except KafkaException as error:
        if error.args[0].code() not in LOST_MEMBERSHIP:
            raise


def write(producer, topic, value):
    errors = []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if not errors or errors[0]:
        raise KafkaException(*errors)


def send_mails(settings, stopping, sent, *, auto_commit=False):
    """Sends one mail for each signup: at least once, with deduplication."""
    with consumer_for(settings, "mailer", auto_commit=auto_commit) as consumer:
        consumer.subscribe(["signups"])
        for signup in messages(consumer, stopping):
            if signup.value() not in sent:
                sent.append(signup.value())
            if not auto_commit:
                commit(consumer, signup)


def ship(settings, stopping):
    """Writes at least one shipment for each order."""
    producer = producer_for(settings, {"acks": "all"})
    with consumer_for(settings, "shipping") as consumer:
        consumer.subscribe(["orders"])
        for order in messages(consumer, stopping):
            write(producer, "shipments", order.value())
            commit(consumer, order)


def pack(settings, stopping):
    """Writes at least one parcel for every three orders."""
    producer, parcel = producer_for(settings, {"enable.idempotence": True}), []
    with consumer_for(settings, "packing") as consumer:
        consumer.subscribe(["orders"], on_revoke=lambda *_: parcel.clear())
        for order in messages(consumer, stopping):
            parcel.append(int(order.value()))
            if len(parcel) == 3:
                write(producer, "parcels", json.dumps(parcel))
                commit(consumer)
                parcel.clear()


def bill(settings, stopping):
    """Writes exactly one bill for each order."""
    producer = billing_producer(settings)
    with consumer_for(settings, "billing") as consumer:
        consumer.subscribe(["orders"])
        for order in messages(consumer, stopping):
            offsets = [TopicPartition("orders", order.partition(), order.offset() + 1)]
            try:
                producer.begin_transaction()
                write(producer, "bills", order.value())
                producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
                producer.commit_transaction()
            except KafkaException as error:
                if error.args[0].txn_requires_abort():
                    producer.abort_transaction()
                else:
                    producer = billing_producer(settings)
                rewind(consumer)


def billing_producer(settings):
    producer = producer_for(settings, {"transactional.id": "billing"})
    producer.init_transactions()
    return producer


def rewind(consumer):
    for partition in consumer.committed(consumer.assignment()):
        consumer.seek(TopicPartition(partition.topic, partition.partition, max(partition.offset, 0)))


def publish(settings, account, states):
    """Writes the states of an account, once each and in order."""
    errors = []
    producer = producer_for(settings, {"enable.idempotence": True, "linger.ms": 0, "batch.num.messages": 1})
    for state in states:
        producer.produce("accounts", state, key=account, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if any(errors):
        raise KafkaException(*errors)


def export(settings, topic):
    """Returns the values that the topic has now."""
    values = []
    with consumer_for({**settings, "enable.partition.eof": True}, "export") as consumer:
        unread = set(consumer.list_topics(topic).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, number) for number in unread])
        while unread:
            message = consumer.poll()
            if not message.error():
                values.append(message.value())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(message.partition())
            else:
                raise KafkaException(message.error())
    return values
