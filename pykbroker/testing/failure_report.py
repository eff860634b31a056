"""Finds the brokers of a failed pytest test, for the sections "What the broker saw"."""

from collections.abc import Collection, Iterator, Mapping
from inspect import getattr_static
from traceback import walk_tb

from pykbroker.config.errors import ConfigError
from pykbroker.testing.link import Face
from pykbroker.testing.running import LAST_REPORTS, RUNNING, report_of
from pykbroker.testing.thread_link import ThreadLink

_TITLE = "What the broker saw"


def broker_in(value: object) -> Face | None:
    """Returns the running broker of a KafkaBroker, of its `.aio`, or of a container."""
    # A static look-up runs no code of a lazy object or a mock.
    candidates = [value, *(getattr_static(value, name, None) for name in ("_broker", "_waiting"))]
    return next((broker for broker in list(RUNNING) if any(broker is each for each in candidates)), None)


def sections(values: Mapping[str, object], earlier: Collection[object]) -> Iterator[tuple[str, str]]:
    """Yields a title and a text for each broker that is in `values`, or has started since the `earlier` ones."""
    names = {broker_in(value): name for name, value in reversed(list(values.items()))}
    for broker in list(RUNNING):
        if broker in names:
            yield f"{_TITLE} ({names[broker]})", report_of(broker)
        elif broker not in earlier:
            yield _TITLE, report_of(broker)
    while LAST_REPORTS:
        yield f"{_TITLE} before it was closed", LAST_REPORTS.popleft()


def has_only_unused_thread(values: Mapping[str, object], earlier: Collection[object]) -> bool:
    """Returns whether the test uses no broker, while an earlier test's broker runs in a thread."""
    brokers = list(RUNNING)
    if any(map(broker_in, values.values())) or any(broker not in earlier for broker in brokers):
        return False
    return any(isinstance(getattr_static(broker, "_link"), ThreadLink) for broker in brokers)


def is_from_thread_start(error: BaseException | None) -> bool:
    """Returns whether a kit with valid settings has failed to start in a thread."""
    if error is None or isinstance(error, ConfigError):
        return False
    return any(frame.f_code is ThreadLink.__init__.__code__ for frame, _ in walk_tb(error.__traceback__))
