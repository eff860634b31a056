"""Creates records and group members for the consumer group tests."""

from contextlib import closing

from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.subscriptions import subscribed
from tests.support.waiting import eventually

NOON = 4_070_952_000_000  # 2099-01-01T12:00Z, so retention never deletes the records


def settings(api, group=None, **more):
    named = {"group.id": group, "client.id": f"{group}-1"} if group else {}
    dotted = {key.replace("_", "."): value for key, value in more.items()}
    return {"bootstrap.servers": api.bootstrap, "log_level": 0} | named | dotted


def create(api, *names, partitions=2):
    admin, copies = AdminClient(settings(api)), len(api.bootstrap.split(","))
    config = {"message.timestamp.after.max.ms": str(NOON)}
    for made in admin.create_topics([NewTopic(name, partitions, copies, config=config) for name in names]).values():
        made.result(60)


def fill(api, topic, partitions=2):
    """Produces ten records to each partition, with timestamps a minute apart starting at NOON."""
    producer = Producer(settings(api, client_id="filler", enable_idempotence=True))
    eventually(lambda: producer.list_topics(topic, 30).topics[topic].partitions)
    for partition in range(partitions):
        for minute in range(10):
            producer.produce(topic, str(minute), partition=partition, timestamp=NOON + 60_000 * minute)
    assert producer.flush(60) == 0


def stopped_group(api, name, *offsets, topic=None):
    """Creates an empty group with committed `offsets`. Without `topic`, creates and fills a topic named `name`."""
    if topic is None:
        create(api, topic := name, partitions=len(offsets))
        fill(api, topic, len(offsets))
    with closing(Consumer(settings(api, name))) as consumer:
        eventually(lambda: _commits(consumer, [TopicPartition(topic, *row) for row in enumerate(offsets)]))


def _commits(consumer, rows):
    """Returns whether a commit succeeded. It fails while the coordinator is loading or does not know the topic yet."""
    try:
        return not any(row.error for row in consumer.commit(offsets=rows, asynchronous=False))
    except KafkaException as error:
        if not any(word in error.args[0].name() for word in ("COORD", "UNKNOWN_TOPIC")):
            raise
        return False


def member(api, group, topic, *, shares=False, **more):
    if not shares:
        return subscribed(settings(api, group, **more), topic)
    consumer = ShareConsumer(settings(api, group, **more))
    consumer.subscribe([topic])
    return closing(consumer)


def fresh(api, name):
    """Returns the group's current details, or {} if it does not exist. Requesting a plan forces a new sample."""
    api.ask(f"/api/groups/plan?name={name}&to=end", method="GET")
    status, detail = api.ask(f"/api/groups/detail?name={name}", method="GET")
    assert status in (200, 409), detail
    return detail | detail["summary"] if status == 200 else {}


def write_transactions(api, topic, *outcomes):
    """Writes one record to partition 0 for each outcome: "commit", "abort" or, at the end, "open"."""
    producer = Producer(settings(api, transactional_id=f"writes-{topic}"))
    producer.list_topics(topic, 60)
    producer.init_transactions(60)
    for outcome in outcomes:
        producer.begin_transaction()
        producer.produce(topic, outcome, partition=0)
        assert producer.flush(60) == 0
        if outcome != "open":
            getattr(producer, f"{outcome}_transaction")(60)
