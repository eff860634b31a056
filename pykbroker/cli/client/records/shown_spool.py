"""The progress bar of the records that `produce` and `load` read back from a spool."""

import sys
from typing import Any

from pykbroker.cli.common.progress import Progress
from pykbroker.workbench.serde.temporary.spool import RecordSpool

_MIN_SHOWN_BYTES = 1 << 20


class ShownSpool(RecordSpool):
    _bar: Progress | None = None

    def load(self, start: int, end: int) -> Any:
        if self._bar is None or start == 0:
            self._bar = Progress(self.size, sys.stderr, is_wanted=self.size >= _MIN_SHOWN_BYTES)
        self._bar.add(end - start)
        return super().load(start, end)

    def close(self) -> None:
        if self._bar:
            self._bar.clear()
        super().close()
