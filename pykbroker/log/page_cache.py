"""The exception for a read that would miss the page cache."""


class NeedsDisk(Exception):
    """The read would block the event loop. Run look_for()'s job in a thread, then retry with `is_hurried=False`."""
