"""The exception for a read that would miss the page cache."""


class NeedsDisk(Exception):
    """The read would block the event loop.

    The caller must run the job from the log's `look_for` in a thread, then retry with `is_hurried=False`.
    """
