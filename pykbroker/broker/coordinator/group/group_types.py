"""Group type names, usable without importing the code of each type (Group.GroupType)."""

from typing import Final

SHARE: Final = "share"
STREAMS: Final = "streams"
NOT_READY: Final = "NotReady"  # a streams group state; ListGroups filters spell it "not_ready"
