"""Correct services on aiokafka."""

from contextlib import suppress

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import CommitFailedError, KafkaError

READING = {"auto_offset_reset": "earliest", "isolation_level": "read_committed", "fetch_max_wait_ms": 50}


def consumer_for(settings, topic, group, *, auto_commit=False):
    return AIOKafkaConsumer(topic, **settings, **READING, group_id=group, enable_auto_commit=auto_commit)


async def records(consumer, stopping):
    while not stopping.is_set():
        for [record] in (await consumer.getmany(timeout_ms=50, max_records=1)).values():
            yield record


async def commit(consumer):
    with suppress(CommitFailedError):  # the consumer rejoins the group by itself
        await consumer.commit()


async def send_mails(settings, stopping, sent, *, auto_commit=False):
    """Sends one mail for each signup: at least once, with deduplication."""
    async with consumer_for(settings, "signups", "mailer", auto_commit=auto_commit) as consumer:
        async for signup in records(consumer, stopping):
            if signup.value not in sent:
                sent.append(signup.value)
            if not auto_commit:
                await commit(consumer)


async def ship(settings, stopping):
    """Writes at least one shipment for each order."""
    producer = AIOKafkaProducer(**settings, acks="all")
    async with producer, consumer_for(settings, "orders", "shipping") as consumer:
        async for order in records(consumer, stopping):
            await producer.send_and_wait("shipments", order.value)
            await commit(consumer)


async def bill(settings, stopping):
    """Writes exactly one bill for each order. After an error, new clients continue at the committed offsets.

    aiokafka commits without its member id, so a rebalance does not abort a transaction. The committed offset is checked
    instead, because the rebalance may have read it before the last transaction ended.
    """
    while not stopping.is_set():
        with suppress(KafkaError):
            producer = AIOKafkaProducer(**settings, transactional_id="billing")
            async with producer, consumer_for(settings, "orders", "billing") as consumer:
                async for order in records(consumer, stopping):
                    partition = TopicPartition("orders", order.partition)
                    if order.offset < (await consumer.committed(partition) or 0):
                        continue
                    async with producer.transaction():
                        await producer.send_and_wait("bills", order.value)
                        await producer.send_offsets_to_transaction({partition: order.offset + 1}, "billing")


async def publish(settings, account, states):
    """Writes the states of an account, once each and in order."""
    async with AIOKafkaProducer(**settings, enable_idempotence=True) as producer:
        for state in states:
            await producer.send_and_wait("accounts", state, key=account)


async def export(settings, topic):
    """Returns the values that the topic has now."""
    values = []
    async with AIOKafkaConsumer(topic, **settings, **READING) as consumer:
        ends = await consumer.end_offsets(list(consumer.assignment()))
        while [partition for partition, end in ends.items() if await consumer.position(partition) < end]:
            values += [record.value for batch in (await consumer.getmany(timeout_ms=1000)).values() for record in batch]
    return values
