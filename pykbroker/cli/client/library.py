"""What the commands and the demo do before they use kafka-python."""

import errno
import re
import threading

_OLDEST = "3.0.12"


def lack() -> str | None:
    """What to tell a user whose project has pinned an older kafka-python; None where all is well."""
    advice = f'run `pip install "kafka-python~={_OLDEST}"`, or give pykbroker a virtual environment of its own'
    try:
        from kafka import __version__ as version
    except ImportError as error:
        return f"this command needs kafka-python, which cannot be loaded ({error}): {advice}"
    if _numbers(version) < _numbers(_OLDEST):
        return f"this command needs kafka-python {_OLDEST}, but {version} is installed: {advice}"
    return None


def hush_closing() -> None:
    """On Windows, closing a client can end its network thread with a traceback, after all work is done."""
    report = threading.excepthook

    def sift(crash: threading.ExceptHookArgs) -> None:
        if getattr(crash.exc_value, "errno", None) != errno.ENOTSOCK:
            report(crash)

    threading.excepthook = sift


def _numbers(version: str) -> list[int]:
    return [int(part) for part in re.findall(r"\d+", version)]
