"""undecodable-record: a record in no known format precedes the first record of an input topic."""

from pykbroker.ids import TopicPartition
from pykbroker.record.builder import SimpleRecord
from pykbroker.workbench.shake.mishaps.inputs import InputMishap, write_record

# This is not valid UTF-8, JSON or Protobuf, and it lacks the magic byte of a schema's id.
VALUE = b"\xff\xff\xff not decodable \xff"


class UndecodableRecord(InputMishap):
    WHY = "Kafka does not check values, so any producer can write such a record."
    REMEDY = (
        "Catch the decoding error, report the record or move it to a dead letter topic, and go on with the next one."
    )

    async def insert(self, partition: TopicPartition, first: SimpleRecord) -> str:
        await write_record(self.kit, partition, first._replace(value=VALUE))
        return f'A record whose value cannot be decoded was written before the first record of "{partition.topic}".'
