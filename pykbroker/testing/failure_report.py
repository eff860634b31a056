"""Finds the brokers of a failed pytest test for the sections "What the broker saw", and signs that one caused it."""

import os
import re
import threading
from collections.abc import Collection, Iterator, Mapping
from inspect import getattr_static
from traceback import walk_tb

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.loggers import PACKAGE
from pykbroker.testing import forks
from pykbroker.testing.link import Face
from pykbroker.testing.running import LAST_REPORTS, RUNNING, report_of
from pykbroker.testing.thread_link import ThreadLink

_TITLE = "What the broker saw"
_MISSING_ITEM = re.compile(r"""^assert ['"(].*['")] in """, re.MULTILINE)  # a further log record cannot cause that
_EXCERPT = 30  # characters; pytest shortens long values


def broker_in(value: object) -> Face | None:
    """Returns the running broker of a KafkaBroker, of its `.aio`, or of a container."""
    # A static look-up runs no code of a lazy object or a mock.
    candidates = [value, *(getattr_static(value, name, None) for name in ("_broker", "_waiting"))]
    return next((broker for broker in list(RUNNING) if any(broker is each for each in candidates)), None)


def used_brokers(values: Mapping[str, object], earlier: Collection[object]) -> dict[Face, str | None]:
    """Returns each broker that is in `values` with its name there, and each that has started since the `earlier`."""
    names = {broker_in(value): name for name, value in reversed(list(values.items()))}
    return {broker: names.get(broker) for broker in list(RUNNING) if broker in names or broker not in earlier}


def sections(brokers: Mapping[Face, str | None]) -> Iterator[tuple[str, str]]:
    """Yields a title and a text for each of the used_brokers(), and for each that an exception has closed."""
    for broker, name in brokers.items():
        yield f"{_TITLE} ({name})" if name else _TITLE, report_of(broker)
    while LAST_REPORTS:
        yield f"{_TITLE} before it was closed", LAST_REPORTS.popleft()


def is_from_start_among_fakes(error: BaseException) -> bool:
    """Returns whether a kit with valid settings has failed to start in a thread while files or sockets were faked."""
    starts = (frame for frame, _ in walk_tb(error.__traceback__) if frame.f_code is ThreadLink.__init__.__code__)
    return not isinstance(error, ConfigError) and any(frame.f_locals["self"].starts_among_fakes for frame in starts)


def shows_log_of_broker(error: BaseException, caplog: object) -> bool:
    """Returns whether a failed assertion shows a record that `caplog` has captured from a broker's thread."""
    if not isinstance(error, AssertionError) or _MISSING_ITEM.search(text := str(error)):
        return False
    return any(
        excerpt in text
        for record in getattr(caplog, "records", ())
        if record.name.startswith(PACKAGE) and record.process == os.getpid() and record.thread != threading.get_ident()
        for excerpt in (record.getMessage()[:_EXCERPT], repr(record)[:_EXCERPT], repr(record)[-_EXCERPT:])
    )


def shows_call_by_broker(error: BaseException) -> bool:
    """Returns whether a failed assertion lists a mock's call with the data folder of a broker in a thread."""
    if not isinstance(error, AssertionError) or "call(" not in (text := str(error)):
        return False
    return any(folder and str(folder) in text for folder in [folder_of() for folder_of in list(forks.LOOPS.values())])
