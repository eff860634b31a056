"""tombstone: a record without a value precedes the first record of an input topic."""

from pykbroker.ids import TopicPartition
from pykbroker.record.builder import SimpleRecord
from pykbroker.workbench.shake.mishaps.inputs import InputMishap, write_record


class Tombstone(InputMishap):
    WHY = "A producer writes a tombstone to delete a key, and any topic accepts one."
    REMEDY = "Check whether the value is null before decoding it. Then delete the key's state, or skip the record."

    async def insert(self, partition: TopicPartition, first: SimpleRecord) -> str:
        # Deleting the key just before its first value changes no state that a correct program builds.
        await write_record(self.kit, partition, first._replace(value=None))
        return f'A record without a value was written before the first record of "{partition.topic}", with its key.'
