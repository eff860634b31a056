"""Selects the records from before the time of --until. Sans-I/O.

Producers choose the timestamps, so an older record can follow a newer one anywhere in a partition.
"""

from pykbroker.workbench.serde.record import Record


class Window:
    """Give it all records, in the order of each partition. `since` is the time of -o, if that is a time.

    -o is a position, so records from before `since` are selected too, until the partition has had a newer record.
    """

    def __init__(self, since: int | None, until: int) -> None:
        self._since, self._until = since, until
        self._passed: set[tuple[str, int]] = set()  # the partitions that have had a record from `until` or later
        self.too_old = 0  # the number of selected records from before `since`

    def select(self, records: list[Record]) -> list[Record]:
        selected = []
        for record in records:
            if record.timestamp >= self._until:
                self._passed.add((record.topic, record.partition))
            elif self._since is None or record.timestamp >= self._since:
                selected.append(record)
            elif (record.topic, record.partition) not in self._passed:
                self.too_old += 1
                selected.append(record)
        return selected
