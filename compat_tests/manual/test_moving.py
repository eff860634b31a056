"""Follows manual/moving.md with Apache Kafka, for an application that knows only the addresses of plain `pykbroker`."""

import json
from contextlib import closing
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from compat_tests.confluent.settings import brokers_at
from compat_tests.manual.page import MOVING, blocks, commands
from compat_tests.manual.person import SECONDS, Person
from compat_tests.manual.test_pages import consecutive_ports
from pykbroker.broker.config.definitions import OUR_DEFAULTS
from tests.support.waiting import eventually

pytestmark = [pytest.mark.java, pytest.mark.own_broker, pytest.mark.timeout(3600)]
FEW_PARTITIONS = "\ntransaction.state.log.num.partitions=3"  # makes the test faster


class Application:
    """Remembers what it has stored. Each `use_` method checks that, and stores more."""

    def __init__(self, person: Person) -> None:
        self.settings = {**brokers_at(person.here("localhost:9092")), "reconnect.backoff.max.ms": 500}
        self.registry = person.here("http://localhost:9080/registry")
        self.producer = Producer({**self.settings, "enable.idempotence": True})  # runs through the whole page
        self.records: list[bytes] = []
        self.committed: int | None = None
        self.schemas: dict[int, dict] = {}

    def write(self, producer: Producer) -> None:
        self.records.append(b"order %d" % len(self.records))
        producer.produce("orders", self.records[-1])
        assert producer.flush(SECONDS) == 0

    def use_records_and_offsets(self) -> None:
        self.write(self.producer)
        settings = {"group.id": "billing", "enable.auto.commit": False, "isolation.level": "read_committed"}
        with closing(Consumer(self.settings | settings)) as consumer:
            if self.committed is not None:
                assert consumer.committed([TopicPartition("orders", 0)], SECONDS)[0].offset == self.committed
            consumer.assign([TopicPartition("orders", 0, 0)])
            records = consumer.consume(len(self.records), SECONDS)
            assert [record.value() for record in records] == self.records
            consumer.commit(records[-1], asynchronous=False)
            self.committed = records[-1].offset() + 1

    def open_transaction(self) -> Producer:
        """Aborts one transaction, and returns the producer with a record in the next one."""
        producer = Producer({**self.settings, "transactional.id": "payments", "transaction.timeout.ms": 900_000})
        producer.init_transactions(SECONDS)
        producer.begin_transaction()
        producer.produce("orders", b"aborted")
        assert producer.flush(SECONDS) == 0
        producer.abort_transaction(SECONDS)
        producer.begin_transaction()
        self.write(producer)
        return producer

    def use_schemas(self) -> None:
        for number, schema in self.schemas.items():
            assert json.loads(self._call(f"/schemas/ids/{number}")["schema"]) == schema
        number = len(self.schemas) + 1
        fields = [{"name": f"field{index}", "type": "int", "default": 0} for index in range(number)]
        schema = self.schemas[number] = {"type": "record", "name": "Order", "fields": fields}
        assert self._call("/subjects/orders-value/versions", schema=json.dumps(schema))["id"] == number

    def _call(self, path: str, **body: str) -> dict:
        data = json.dumps(body).encode() if body else None
        request = Request(self.registry + path, data, {"Content-Type": "application/json"})
        with build_opener(ProxyHandler({})).open(request, timeout=SECONDS) as response:
            return json.load(response)

    def brokers_by_topic(self) -> dict[str, set[int]]:
        topics = AdminClient(self.settings).list_topics(timeout=SECONDS).topics
        return {
            name: {broker for partition in topic.partitions.values() for broker in partition.replicas}
            for name, topic in topics.items()
        }

    def brokers_of_a_new_topic(self, name: str) -> set[int]:
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic(name, 3, 1)])[name].result(SECONDS)
        return eventually(lambda: self.brokers_by_topic().get(name))

    def assert_internal_topics_need_one_broker(self, broker: int) -> None:
        """Any broker may be the one that creates an internal topic, with its own settings."""
        admin, resource = AdminClient(self.settings), ConfigResource("broker", str(broker))
        settings = admin.describe_configs([resource])[resource].result(SECONDS)
        names = [name for name in OUR_DEFAULTS if name.endswith((".replication.factor", ".min.isr"))]
        assert {settings[name].value for name in names} == {"1"}


@pytest.mark.full
def test_a_plain_broker_moves_to_kafka_with_records_offsets_transactions_and_schemas(tmp_path: Path) -> None:
    steps = blocks(MOVING)
    with consecutive_ports(8) as port, Person(tmp_path, port) as person:

        def follow_through(start: str) -> None:
            """Follows the page up to the next block whose last command begins with `start`, inclusive."""
            for block in steps:
                last = commands(block.content)[-1]
                # Name the default port, so that Person replaces it with a free one.
                http = " --http-port 9080" if last.startswith("pykbroker") else ""
                extra = FEW_PARTITIONS if block.kind == "file" else http
                person.follow(block._replace(content=f"{block.content.rstrip()}{extra}\n"), {})
                if last.startswith(start):
                    return
            raise AssertionError(f"the page has no further command {start!r}")

        person.install_kafka()
        follow_through("pykbroker")
        application = Application(person)
        application.use_records_and_offsets()
        application.use_schemas()

        # On the same machine. Kafka runs the first transaction ever.
        follow_through("kafka-server-start.sh kafka.properties")
        assert "__transaction_state" not in application.brokers_by_topic()
        application.open_transaction().commit_transaction(SECONDS)
        application.assert_internal_topics_need_one_broker(1)
        follow_through("pykbroker --config kafka.properties")
        application.use_records_and_offsets()
        application.use_schemas()
        # librdkafka fails its pending requests if the node advertises another name than Kafka does for it.
        node = AdminClient({"bootstrap.servers": person.here("localhost:9095")})
        assert node.list_topics(timeout=SECONDS).brokers[99].host == "localhost"
        del node
        assert application.brokers_of_a_new_topic("returns") == {1}

        # Back to pykbroker.
        person.end_all()
        follow_through("pykbroker")
        application.use_records_and_offsets()
        application.use_schemas()

        # To other machines. Kafka commits a transaction that began on pykbroker.
        transaction = application.open_transaction()
        follow_through("while kafka-reassign-partitions.sh")
        topics = ("orders", "returns", "_schemas", "__consumer_offsets", "__transaction_state")
        assert application.brokers_by_topic() == {topic: {2} for topic in topics}
        application.use_schemas()
        application.write(application.producer)
        [controller] = [server for server in person.servers if server.is_controller]
        person.end(controller)
        application.write(application.producer)
        follow_through("pykbroker --config node-1.properties --ephemeral")
        transaction.commit_transaction(SECONDS)
        application.use_records_and_offsets()
        application.use_schemas()
        for broker in (1, 2):
            application.assert_internal_topics_need_one_broker(broker)
        assert application.brokers_of_a_new_topic("refunds") == {1, 2}
        assert list(steps) == []
