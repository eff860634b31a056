"""The result of a leader's append. (LogAppendInfo)"""


class LogAppendInfo:
    """The result of an append. `log_append_time` is in milliseconds, or -1 for CreateTime.

    If `duplicate`, nothing was written. If `flush_due`, the caller must await flush_loop.flush_appended before it
    responds or advances the high watermark.
    """

    __slots__ = (
        "duplicate",
        "first_offset",
        "flush_due",
        "last_offset",
        "log_append_time",
        "log_start_offset",
        "max_timestamp",
        "num_bytes",
    )

    def __init__(
        self,
        first_offset: int,
        last_offset: int,
        log_append_time: int,
        log_start_offset: int,
        max_timestamp: int,
        num_bytes: int,
        duplicate: bool = False,
        flush_due: bool = False,
    ) -> None:
        self.first_offset = first_offset
        self.last_offset = last_offset
        self.log_append_time = log_append_time
        self.log_start_offset = log_start_offset
        self.max_timestamp = max_timestamp
        self.num_bytes = num_bytes
        self.duplicate = duplicate
        self.flush_due = flush_due
