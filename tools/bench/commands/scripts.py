"""Short scripts that do the work of a command: `scripts.py NAME BOOTSTRAP TOPIC ARGUMENT...`.

Each function is one script, with read() or write(). It imports only what it needs, because its start is measured too.
"""

import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any

PARTITIONS = 3


def read(count: str, group: str | None = None) -> Iterator[Any]:
    from confluent_kafka import Consumer, TopicPartition

    consumer = Consumer({"bootstrap.servers": sys.argv[2], "group.id": group or "-", "auto.offset.reset": "earliest"})
    if group:
        consumer.subscribe([sys.argv[3]])
    else:
        consumer.assign([TopicPartition(sys.argv[3], number, 0) for number in range(PARTITIONS)])
    left = int(count)
    while left:
        messages = consumer.consume(min(left, 1000), 1)
        left -= len(messages)
        yield from messages
    consumer.close()


def write(records: Iterable[dict[str, Any]]) -> None:
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": sys.argv[2], "queue.buffering.max.messages": 0})
    for record in records:
        producer.produce(sys.argv[3], **record)
    producer.flush()


def lines(file: str) -> Iterator[bytes]:
    with open(file, "rb") as stream:
        for line in stream:
            yield line[:-1]


def csv_rows(file: str) -> Iterator[dict[str, str]]:
    import csv

    with open(file, encoding="utf-8", newline="") as stream:
        yield from csv.DictReader(stream)


def avro_schema(file: str) -> Any:
    from fastavro.schema import load_schema

    return load_schema(file)


def message_class(name: str) -> Any:
    """Does what the import of a generated module does."""
    from google.protobuf import descriptor_pool, message_factory, timestamp_pb2  # noqa: F401 (the schema imports it)

    with open("shop.descriptor", "rb") as stream:
        file = descriptor_pool.Default().AddSerializedFile(stream.read())
    return message_factory.GetMessageClass(file.message_types_by_name[name])


def print_counts(counts: Iterable[tuple[str, int]]) -> None:
    for name, count in counts:
        print(count, name)


def consume(count: str, group: str | None = None) -> None:
    for message in read(count, group):
        sys.stdout.buffer.write(message.value() + b"\n")


def consume_format(count: str) -> None:
    for message in read(count):
        fields = message.partition(), message.offset(), message.key(), message.value()
        sys.stdout.buffer.write(b"%d:%d %s %s\n" % fields)


def consume_header(count: str, name: str) -> None:
    for message in read(count):
        sys.stdout.buffer.write(b"%s %s\n" % (dict(message.headers())[name], message.value()))


def consume_json(count: str) -> None:
    import json

    for message in read(count):
        fields = {"partition": message.partition(), "offset": message.offset(), "timestamp": message.timestamp()[1]}
        fields["key"], fields["value"] = message.key() and message.key().decode(), message.value().decode()
        fields["headers"] = [(name, value.decode()) for name, value in message.headers() or ()]
        sys.stdout.write(json.dumps(fields) + "\n")


def consume_base64(count: str) -> None:
    import json
    from base64 import b64encode

    for message in read(count):
        fields = {"partition": message.partition(), "offset": message.offset(), "timestamp": message.timestamp()[1]}
        fields["key"], fields["value"] = message.key(), {"base64": b64encode(message.value()).decode()}
        sys.stdout.write(json.dumps(fields) + "\n")


def consume_avro(count: str, schema_file: str) -> None:
    import io
    import json

    from fastavro import schemaless_reader

    schema = avro_schema(schema_file)
    for message in read(count):
        value = schemaless_reader(io.BytesIO(message.value()[5:]), schema, None)
        sys.stdout.write(json.dumps(value, default=str) + "\n")


def consume_protobuf(count: str, name: str) -> None:
    import json

    from google.protobuf.json_format import MessageToDict

    parse = message_class(name).FromString
    for message in read(count):
        value = message.value()
        sys.stdout.write(json.dumps(MessageToDict(parse(value[7 if value[5] else 6 :]))) + "\n")


def consume_windows(count: str) -> None:
    import io
    import json
    from datetime import UTC, datetime

    from fastavro import schemaless_reader

    for message in read(count):
        key = schemaless_reader(io.BytesIO(message.key()[5:-8]), "string", None)
        start = datetime.fromtimestamp(int.from_bytes(message.key()[-8:]) / 1000, UTC).isoformat()
        sys.stdout.write(f"{json.dumps({'key': key, 'start': start})} {message.value().decode()}\n")


def find_json(count: str, email: str) -> None:
    import json

    for message in read(count):
        if json.loads(message.value())["email"] == email:
            sys.stdout.buffer.write(message.value() + b"\n")


def find_avro(count: str, email: str, schema_file: str) -> None:
    import io
    import json

    from fastavro import schemaless_reader

    schema = avro_schema(schema_file)
    for message in read(count):
        value: Any = schemaless_reader(io.BytesIO(message.value()[5:]), schema, None)
        if value["email"] == email:
            sys.stdout.write(json.dumps(value, default=str) + "\n")


def count_json(count: str) -> None:
    import json
    from collections import Counter

    print_counts(Counter(json.loads(message.value())["status"] for message in read(count)).items())


def count_avro(count: str, schema_file: str) -> None:
    import io
    from collections import Counter

    from fastavro import schemaless_reader

    schema = avro_schema(schema_file)
    values: Iterator[Any] = (schemaless_reader(io.BytesIO(each.value()[5:]), schema, None) for each in read(count))
    print_counts(Counter(value["status"] for value in values).items())


def count_protobuf(count: str, name: str) -> None:
    from collections import Counter

    from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
    from confluent_kafka.serialization import MessageField, SerializationContext

    order = message_class(name)
    deserialize, context = ProtobufDeserializer(order), SerializationContext(sys.argv[3], MessageField.VALUE)
    counts = Counter(deserialize(message.value(), context).status for message in read(count))
    print_counts((order.Status.Name(status), total) for status, total in counts.items())


def count_file(file: str) -> None:
    import duckdb

    print_counts(duckdb.execute("select status, count(*) from read_json(?) group by all", [file]).fetchall())


def collect(count: str) -> None:
    records = [(each.partition(), each.offset(), each.key(), each.value(), each.headers()) for each in read(count)]
    sys.stdout.write("\n" * len(records))


def produce(file: str) -> None:
    write({"value": line} for line in lines(file))


def produce_keyed(file: str) -> None:
    import json

    write({"key": str(json.loads(line)["id"]), "value": line} for line in lines(file))


def produce_timed(file: str) -> None:
    import json
    from datetime import datetime

    def milliseconds(line: bytes) -> int:
        return round(datetime.fromisoformat(json.loads(line)["created"]).timestamp() * 1000)

    write({"value": line, "timestamp": milliseconds(line)} for line in lines(file))


def produce_windows(file: str, schema_id: str = "") -> None:
    """The inner key is an Avro string if there is a `schema_id`, and otherwise text."""
    import json

    def key(window: dict[str, Any]) -> bytes:
        text: bytes = window["key"].encode()
        prefix = int(schema_id).to_bytes(5) + bytes([2 * len(text)]) if schema_id else b""
        return prefix + text + int.to_bytes(window["start"], 8)

    write({"key": key(json.loads(line)["window"]), "value": line} for line in lines(file))


def produce_dead_letters(file: str) -> None:
    trace = "".join(f"\tat com.example.Billing.charge(Billing.java:{line})\n" for line in range(8))
    headers = {"source": "web", "kafka_dlt-original-topic": "orders", "kafka_dlt-exception-stacktrace": trace}
    write({"key": str(number), "value": line, "headers": headers} for number, line in enumerate(lines(file)))


def produce_csv(file: str, key: str = "") -> None:
    import json

    write({"key": row.get(key), "value": json.dumps(row)} for row in csv_rows(file))


def produce_avro(file: str, schema_file: str, schema_id: str) -> None:
    import io
    import json
    from datetime import datetime

    from fastavro import schemaless_writer

    def encode(value: dict[str, Any]) -> bytes:
        customer = value.get("customer", value)
        customer["created"] = datetime.fromisoformat(customer["created"])
        schemaless_writer(stream := io.BytesIO(), schema, value)
        return prefix + stream.getvalue()

    def typed(row: dict[str, str]) -> dict[str, Any]:
        return {**row, "id": int(row["id"]), "amount": float(row["amount"]), "flag": row["flag"] == "True"}

    schema, prefix = avro_schema(schema_file), int(schema_id).to_bytes(5)
    values = map(typed, csv_rows(file)) if file.endswith(".csv") else map(json.loads, lines(file))
    write({"value": encode(value)} for value in values)


def produce_protobuf(file: str, name: str, schema_id: str) -> None:
    import json

    from google.protobuf.json_format import ParseDict

    make, prefix = message_class(name), int(schema_id).to_bytes(5) + {"Customer": b"\0", "Order": b"\2\4"}[name]
    write({"value": prefix + ParseDict(json.loads(line), make()).SerializeToString()} for line in lines(file))


def random_orders(count: str, now: Callable[[], object]) -> Iterator[dict[str, Any]]:
    import random
    import uuid

    for number in range(1, int(count) + 1):
        yield {
            "number": number,
            "id": str(uuid.uuid4()),
            "customer": f"c-{random.randint(1, 1000)}",
            "status": "PAID" if random.random() < 0.9 else "FAILED",
            "amount": random.randint(100, 9999) / 100,
            "placed": now(),
        }


def generate_json(count: str, key: str = "") -> None:
    import json
    from datetime import UTC, datetime

    orders = random_orders(count, lambda: datetime.now(UTC).isoformat(timespec="milliseconds"))
    write({"key": order.get(key), "value": json.dumps(order)} for order in orders)


def generate_avro(count: str, schema_file: str, schema_id: str, key: str = "") -> None:
    import io
    import time

    from fastavro import schemaless_writer

    def encode(order: dict[str, Any]) -> bytes:
        schemaless_writer(stream := io.BytesIO(), schema, order)
        return prefix + stream.getvalue()

    schema, prefix = avro_schema(schema_file), int(schema_id).to_bytes(5)
    orders = random_orders(count, lambda: time.time_ns() // 1_000_000)
    write({"key": order.get(key), "value": encode(order)} for order in orders)


def load(file: str, dropped: str = "") -> None:
    import json

    def restored(record: dict[str, Any]) -> dict[str, Any]:
        headers = [(name, value) for name, value in record["headers"] if not (dropped and name.startswith(dropped))]
        return {name: record[name] for name in ("key", "value", "partition", "timestamp")} | {"headers": headers}

    write(restored(record) for record in map(json.loads, lines(file)) if "value" in record)


def resend(count: str, target: str, dropped: str) -> None:
    messages = list(read(count))
    sys.argv[3] = target
    for message in messages:
        message.set_headers([header for header in message.headers() if not header[0].startswith(dropped)])
    write({"key": each.key(), "value": each.value(), "headers": each.headers()} for each in messages)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[4:])
