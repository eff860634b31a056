"""aborted-input: a copy of a topic's first record is written before it, in a transaction that is aborted."""

from pykbroker.ids import TopicPartition
from pykbroker.record.builder import SimpleRecord
from pykbroker.workbench.shake.mishaps.inputs import InputMishap, write_transaction
from pykbroker.workbench.shake.runs.doubt import Doubt


class AbortedInput(InputMishap):
    WHY = "A topic has such records whenever a transactional producer aborts and retries."
    REMEDY = (
        "Set isolation.level=read_committed in the consumer, and do not expect consecutive offsets. With kafka-go's "
        "Reader, that setting does not hide aborted records, so use another client. Leave this mishap "
        "out if no transactional producer writes the topic."
    )

    async def insert(self, partition: TopicPartition, first: SimpleRecord) -> str:
        await write_transaction(self.kit, partition, [first], is_committed=False)
        return f'A copy of the first record of "{partition.topic}" was written before it, and then aborted.'

    @property
    def doubt(self) -> Doubt | None:
        return None if self.history.transaction_timeouts_ms or self.history.transactional_ids else Doubt.NO_TRANSACTIONS
