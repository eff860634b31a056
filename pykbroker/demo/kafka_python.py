"""Checks and prepares kafka-python before the demo uses it."""

import errno
import re
import threading

_OLDEST = "3.0.12"


def lack() -> str | None:
    """Returns an error message if kafka-python is missing or too old, otherwise None."""
    advice = f'run `pip install "kafka-python>={_OLDEST}"`, or give pykbroker a virtual environment of its own'
    try:
        from kafka import __version__ as version
    except ImportError as error:
        return f"this command needs kafka-python, which cannot be loaded ({error}): {advice}"
    if _numbers(version) < _numbers(_OLDEST):
        return f"this command needs kafka-python {_OLDEST}, but {version} is installed: {advice}"
    return None


def suppress_close_errors() -> None:
    """Suppresses the harmless traceback that a client's network thread can print on Windows when it is closed."""
    report = threading.excepthook

    def sift(crash: threading.ExceptHookArgs) -> None:
        if getattr(crash.exc_value, "errno", None) != errno.ENOTSOCK:
            report(crash)

    threading.excepthook = sift


def _numbers(version: str) -> list[int]:
    return [int(part) for part in re.findall(r"\d+", version)]
