"""Services with a switch for one bug each. They work with the consumers of several client libraries."""

import json
from contextlib import closing

import kafka
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition


class ConfluentConsumer:
    """poll() returns the partition, the offset and the value of each record."""

    def __init__(self, broker, on_revoke, settings):
        reading = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 20}
        self._consumer = Consumer({**broker.client_config(), "group.id": "g", "log_level": 0, **reading, **settings})
        self._consumer.subscribe(["orders"], on_revoke=lambda *_: on_revoke())
        self.close = self._consumer.close

    def poll(self):
        messages = self._consumer.consume(100, 0.1)
        return [(each.partition(), each.offset(), each.value()) for each in messages if not each.error()]

    def commit(self, offsets):
        try:
            self._consumer.commit(
                offsets=[TopicPartition("orders", *each) for each in offsets.items()], asynchronous=False
            )
        except KafkaException as error:
            if error.args[0].name() not in ("UNKNOWN_MEMBER_ID", "_ASSIGNMENT_LOST", "STALE_MEMBER_EPOCH"):
                raise

    def position(self):
        return self._consumer.position([TopicPartition("orders", 0)])[0].offset


class KafkaPythonConsumer:
    def __init__(self, broker, on_revoke, settings):
        class Listener(kafka.ConsumerRebalanceListener):
            def on_partitions_revoked(self, revoked):
                on_revoke()

            def on_partitions_assigned(self, assigned):
                on_revoke()

        reading = {"auto_offset_reset": "earliest", "enable_auto_commit": False, "fetch_max_wait_ms": 20}
        self._consumer = kafka.KafkaConsumer(**broker.client_kwargs(), group_id="g", **reading, **settings)
        self._consumer.subscribe(["orders"], listener=Listener())
        self.close = self._consumer.close

    def poll(self):
        return [
            (each.partition, each.offset, each.value) for part in self._consumer.poll(100).values() for each in part
        ]

    def commit(self, offsets):
        rows = {kafka.TopicPartition("orders", n): kafka.OffsetAndMetadata(at, "", -1) for n, at in offsets.items()}
        try:
            self._consumer.commit(rows)
        except kafka.errors.CommitFailedError:
            return  # The records are delivered again.

    def position(self):
        return self._consumer.position(kafka.TopicPartition("orders", 0))


def next_offsets(records):
    return {partition: offset + 1 for partition, offset, _ in records}


def work_in_pairs(broker, connect, is_stopping, done, *, has_bug):
    """Buffers the orders, and processes two after each poll. The bug: it commits all that it has polled."""
    buffer, polled = [], {}
    with closing(connect(broker, buffer.clear)) as consumer:
        while not is_stopping():
            buffer += (records := consumer.poll())
            polled |= next_offsets(records)
            pair, buffer[:] = buffer[:2], buffer[2:]
            done += [json.loads(value) for _, _, value in pair]
            if pair:
                consumer.commit(polled if has_bug else next_offsets(pair))


def work_in_batches(broker, connect, is_stopping, done, *, has_bug):
    """The bug: it commits only the last record of a batch."""
    with closing(connect(broker, list)) as consumer:
        while not is_stopping():
            if records := consumer.poll():
                done += [json.loads(value) for _, _, value in records]
                consumer.commit(next_offsets(records[-1:] if has_bug else records))


def skip_bad_records(broker, connect, is_stopping, done, *, has_bug):
    """The bug: it stops at a record without a valid value."""
    with closing(connect(broker, list)) as consumer:
        while not is_stopping():
            for record in consumer.poll():
                try:
                    done.append(json.loads(record[2]))
                except (TypeError, ValueError):
                    if has_bug:
                        return
                consumer.commit(next_offsets([record]))


def export(broker, connect, is_stopping, done, *, has_bug):
    """Reads up to the present end of the topic. The bug: it waits for a record at the last offset."""
    with closing(kafka.KafkaConsumer(**broker.client_kwargs())) as other:
        [end] = other.end_offsets([kafka.TopicPartition("orders", 0)]).values()
    records = []
    with closing(connect(broker, records.clear)) as consumer:
        while not records or (next_offsets(records)[0] if has_bug else consumer.position()) < end:
            if is_stopping():
                return
            records += consumer.poll()
        done += [json.loads(value) for _, _, value in records]
        consumer.commit(next_offsets(records))


def ship(broker, connect, is_stopping, done, *, has_bug):
    """Writes a shipment for each order, and stops if that fails. The bug: it ignores the delivery report."""
    producer, reports = Producer({**broker.client_config(), "log_level": 0}), []
    with closing(connect(broker, list)) as consumer:
        while not is_stopping():
            for record in consumer.poll():
                producer.produce("shipments", record[2], on_delivery=lambda *report: reports.append(report))
                producer.flush()
                error, shipment = reports.pop()
                if error and not has_bug:
                    return
                done += [] if error else [json.loads(shipment.value())]
                consumer.commit(next_offsets([record]))
