"""The exception for a read whose data is not in the page cache."""


class NeedsDisk(Exception):
    """The read would block the event loop, because its data is not in the page cache.

    The caller must get a job from the log's prefetch_job(), run it in a thread, and then retry with
    `must_not_block=False`.
    """
