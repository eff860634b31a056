"""rebalance-mid-input: a member receives one batch and is removed. The rest is delivered after the rebalance."""

from collections.abc import Iterator
from typing import Any

import trio

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.timing.eviction import remove_members
from pykbroker.workbench.shake.mishaps.delivery import DeliveryMishap
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import owners

# The member has this long to process and commit the record. A failed commit is the subject of evict-before-commit.
WORK_SECONDS = 0.3


class RebalanceMidInput(DeliveryMishap):
    SECONDS = 6.0  # the longest wait for the member's next heartbeat, and for the rebalance
    WHY = "Kafka does this when members come and go, and then delivers the uncommitted records again."
    REMEDY = (
        "When partitions are revoked or lost, discard the uncommitted records and state that belong to them, or let "
        "the test accept duplicates."
    )
    MISSED = "no member of a group stayed long enough after its first record of the topic"
    _has_begun = _is_over = False

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        return (options for options in super().plan(history) if options["topic"] in history.subscribed)

    @property
    def is_over(self) -> bool:
        return self._is_over

    def allowed(self, partition: TopicPartition, offset: int, records: bytes) -> bytes:
        if self._has_begun:
            return b""
        if not self._members(partition):
            return records
        self._has_begun = True
        self.kit.nursery.start_soon(self._rebalance, partition, name=self.description)
        return self.first_part(records, offset)

    def _members(self, partition: TopicPartition) -> list[tuple[Node, str, str]]:
        return [
            (node, group, member)
            for node, group, member in owners(self.kit, partition)
            if self.is_addressed("group", group)
        ]

    async def _rebalance(self, partition: TopicPartition) -> None:
        def is_assigned_again() -> bool | None:
            return set(self.evicted_groups) <= {group for _, group, _ in owners(self.kit, partition)} or None

        await trio.sleep(min(WORK_SECONDS, self.seconds))
        if self.is_lifted:
            return
        for node, group, member_id in self._members(partition):
            self.evicted_groups.append(group)
            await remove_members(node.broker, group, [member_id])
        if self.evicted_groups:
            groups = words.names(self.evicted_groups)
            first = f'its first {self.unit} of "{self.topic}"'
            what = f'A member of group "{groups}" was removed from the group after {first}.'
            self.reach(None, f"{what} The other records were held back until the rebalance.")
            with trio.move_on_after(self.seconds):
                await self.kit.nodes.changes.until(is_assigned_again)
        self._is_over = True
