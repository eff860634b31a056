"""acknowledged-end: where the records end that a stopped broker has acknowledged above its high watermark.

Only a replica that was the leader below min.insync.replicas has this file. Kafka and earlier releases ignore it.
"""

from pykbroker.broker.log.files import Files

FILE_NAME = "acknowledged-end"


def write(files: Files, directory: str, offset: int | None) -> None:
    """Stores the offset in a partition's directory, or removes the file if `offset` is None. Raises OSError."""
    if offset is None:
        files.unlink(f"{directory}/{FILE_NAME}")
    else:
        files.write_atomically(f"{directory}/{FILE_NAME}", b"%d\n" % offset)


def read(files: Files, directory: str, log_end_offset: int) -> int:
    """Returns the stored offset, at most `log_end_offset`, or 0 if there is no file."""
    try:
        return min(int(files.read_bytes(f"{directory}/{FILE_NAME}")), log_end_offset)
    except FileNotFoundError:
        return 0
    except (OSError, ValueError):
        return log_end_offset  # any record may have been acknowledged
