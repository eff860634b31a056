"""The file that keeps a voter out of elections while its log lacks records that it has acknowledged.

Raft relies on each voter to reject a candidate that lacks such records, so the voter votes as if it still had them.
"""

import os

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.recovery import unlink_durably
from pykbroker.broker.raft.metadata_log import LOST_END_FILE
from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.raft")
UNKNOWN = (2**31, 0)  # later than any log


class LostEnd:
    """`position` is the (epoch, end offset) that the log had before it was cut. All methods raise OSError."""

    def __init__(self, directory: str, files: Files) -> None:
        self.path = os.path.join(directory, LOST_END_FILE)
        self._files = files
        self._goal: int | None = None
        try:
            epoch, offset = map(int, files.read_bytes(self.path).split())
            self.position = epoch, offset
        except FileNotFoundError:
            self.position = 0, 0
        except ValueError:
            self.position = UNKNOWN

    def extend(self, position: tuple[int, int]) -> None:
        self.position = max(self.position, position)
        self._files.write_atomically(self.path, b"%d %d\n" % self.position)

    def is_recovered(self, committed_end: int, durable_end: int) -> bool:
        """Returns whether the log has all that a leader had committed at the first call. Then removes the file."""
        self._goal = committed_end if self._goal is None else self._goal
        if durable_end < self._goal:
            return False
        unlink_durably(self._files, self.path)
        LOG.info("The metadata log is complete again, so this node takes part in elections")
        return True

    def advice(self) -> str:
        return (
            "This node has lost metadata to a damaged file. Until it has fetched that from a leader, it does not lead, "
            "and votes for no node that may lack it. Start the other controllers. If they cannot elect a leader, stop "
            f"this node, delete {self.path} and start it again, which may lose the latest changes"
        )
