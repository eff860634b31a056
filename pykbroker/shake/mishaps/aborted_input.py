"""aborted-input: a copy of a topic's first record is written before it, in a transaction that is aborted."""

from pykbroker.ids import TopicPartition
from pykbroker.record.builder import SimpleRecord
from pykbroker.shake.mishaps.inputs import InputMishap, write_transaction


class AbortedInput(InputMishap):
    WHY = "A topic has such records whenever a transactional producer aborts and retries."
    REMEDY = (
        "Set isolation.level=read_committed in the consumer, and do not expect consecutive offsets. With kafka-go's "
        "Reader, that setting does not hide aborted records, so use another client. Leave this mishap "
        "out if no transactional producer writes the topic."
    )
    _topic: str | None = None

    async def insert(self, partition: TopicPartition, first: SimpleRecord) -> str:
        self._topic = partition.topic
        await write_transaction(self.kit, partition, [first], is_committed=False)
        return f'A copy of the first record of "{partition.topic}" was written before it, and then aborted.'

    def excuse(self) -> str | None:
        if self.history.transaction_timeouts_ms or self.history.transactional_ids:
            return None
        return "The run has no transactional producer, so this matters only if one writes the topic in production."

    def dismissal(self) -> str | None:
        deliveries = [each for each in self.history.deliveries if each.partition.topic == self._topic]
        commits = [commit.offsets for commit in self.history.commits if commit.error is None]
        is_handled = all(
            each.is_read_committed and any(offsets.get(each.partition, -1) >= each.end for offsets in commits)
            for each in deliveries
        )
        if self.excuse() and deliveries and is_handled:
            return "the aborted record was skipped and the rest was committed, so the test probably asserts offsets"
        return None
