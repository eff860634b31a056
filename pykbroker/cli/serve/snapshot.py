"""pykbroker --snapshot FILE: an --ephemeral start whose directory is a copy of a snapshot.

A snapshot has no listeners and no authorizer, so the copy needs no credentials. The project supplies only its types.
"""

from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager
from os import curdir

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.plan import OWN_SETTINGS
from pykbroker.cli.client.signals import interruptible
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.serve.config import Start, read_start
from pykbroker.cli.serve.directories import temporary_directory
from pykbroker.workbench.admin.local.snapshot import find_snapshot, reading

# The first run of each job that deletes or aborts something is 24 days away.
_DELAYED = (
    "log.initial.task.delay.ms",
    "offsets.retention.check.interval.ms",
    "producer.id.expiration.check.interval.ms",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "transaction.remove.expired.transaction.cleanup.interval.ms",
)
_NO_EXPIRY = ("log.cleaner.enable=false", *(f"{name}={2**31 - 1}" for name in _DELAYED))


@contextmanager
def start_of_copy(options: Namespace) -> Iterator[Start]:
    """Unpacks the snapshot, and deletes the copy after the block. Raises ConfigError."""
    _check(options)
    start = read_start(Namespace(**{**vars(options), "ephemeral": True}), None, only_types=True)
    options, project = start.options, start.project
    options.snapshot = find_snapshot(options.snapshot, str(project.path) if project else None, [curdir])
    options.port, options.http_port = options.port or 0, options.http_port or 0
    options.settings = [*_NO_EXPIRY, *options.settings]
    with interruptible(), temporary_directory() as folder:
        with reading(options.snapshot) as snapshot, shown_if_slow("Unpacking the snapshot"):
            snapshot.unpack(folder)
            if snapshot.brokers:
                options.brokers = snapshot.brokers
            elif ids := snapshot.ids():
                options.settings.append(f"node.id={ids.node_id}")
        project = project and project._replace(settings={}, kafka_version=None)
        yield start._replace(checkout=None, project=project, copy=folder)


def _check(options: Namespace) -> None:
    given = {
        "--brokers": options.brokers is not None,
        "--config": options.config,
        "--schemas": options.schemas,
        "--topic": options.topics,
    }
    given |= {f"--set {name}": True for text in options.settings if (name := text.partition("=")[0]) in OWN_SETTINGS}
    for option in filter(given.get, given):
        raise ConfigError(f"--snapshot serves the brokers and the data as they were saved: leave out {option}")
