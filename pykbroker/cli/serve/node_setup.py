"""Compares a node's start with its data directories, and with the last start on them."""

import logging
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.directories import all_directories
from pykbroker.broker.node.checks.directories import check_directories
from pykbroker.broker.node.setup import last_start
from pykbroker.broker.node.setup.last_start import DIRECTORIES, DIRECTORY_IDS, LISTENERS, MEMBERSHIP
from pykbroker.broker.node.setup.retention import kept_settings, strongest_form, synonyms_of
from pykbroker.broker.node.shared_server import StartError
from pykbroker.text import words
from pykbroker.workbench.supervisor.lines import HAS_SUPERVISOR

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.log.directory.log_directory import LogDirectory
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.node.broker import Broker

LOG = logging.getLogger("pykbroker.config")
_JOIN_SECONDS = 15.0


class NodeSetup:
    """Call check() before anything is written, on_logs_loaded() if the node is a broker, on_ready(), and on_stopped().

    The node must run with `config`, which includes the retention that it keeps from the last start.
    """

    def __init__(self, config: BrokerConfig, *, in_image: bool, prefers_project: bool = False) -> None:
        self._last = last_start.load(all_directories(config))
        self._named, self._kept = config, kept_settings(config, self._last)
        self.config = config.with_overrides(self._kept) if self._kept else config
        self._in_image, self._prefers_project = in_image, prefers_project
        self._is_supervised = HAS_SUPERVISOR in os.environ
        self._settings = last_start.settings_of(self.config)
        self._broker: Broker | None = None
        self._directories: list[LogDirectory] = []
        self._has_joined = False

    def check(self, cluster_id: str | None) -> None:
        """Raises StartError if the node does not fit its data. `cluster_id` is the one that the environment names."""
        with self.explaining():
            check_directories(self.config, cluster_id)
        log_kept(self._named, self._kept, in_image=self._in_image, prefers_project=self._prefers_project)

    @contextmanager
    def explaining(self) -> Iterator[None]:
        """Adds the way back to a StartError, unless the node has already joined its cluster."""
        try:
            yield
        except StartError as error:
            if error.taken_port or self._has_joined or not (earlier := self._describe_changed()):
                raise
            text = f"{words.ended(error)} To undo your change instead, restore the last start's {earlier}"
            raise StartError(text) from error

    async def explain_long_wait(self) -> None:
        """Logs the way back if the node has not joined its cluster in time, because a controller waits for ever."""
        await trio.sleep(_JOIN_SECONDS)
        if not self._has_joined and (earlier := self._describe_changed()):
            LOG.warning(
                "This node has not joined its cluster within %g s, and its settings have changed. If all controllers "
                "run and no other warning has a remedy, stop all nodes, and restore the last start's %s",
                *(_JOIN_SECONDS, earlier),
            )

    def _describe_changed(self) -> str:
        """Returns the last start's values of the changed settings that place the node in its cluster."""

        def changed(names: tuple[str, ...]) -> list[str]:
            return [name for name in names if self._last.get(name) != self._settings.get(name)]

        # A supervisor chooses these settings itself. Data that has only been moved has the same place in its cluster.
        if not self._last or self._is_supervised or not changed((*MEMBERSHIP, "metadata.log.dir")):
            return ""
        names = changed((*MEMBERSHIP, *DIRECTORIES, *LISTENERS))
        values = (f"{name}={self._last[name]}" if name in self._last else f"no {name}" for name in names)
        return f"settings: {'; '.join(values)}"

    def on_logs_loaded(self, broker: Broker) -> None:
        self._broker, self._has_joined = broker, True

    def on_ready(self) -> None:
        self._has_joined = True
        if self._broker is not None and not self._is_supervised:  # a supervisor warns once for all its brokers
            warn_of_min_isr(self.config, self._last, self._broker.image)
        self._directories = [] if self._broker is None else list(self._broker.logs.directories)
        self._save(self._directories)

    def on_stopped(self) -> None:
        """Notes the directories that have no records, so that the next start may lack them."""
        if len(self._directories) > 1:
            self._save([each for each in self._directories if not each.is_online or _may_have_records(each.path)])

    def _save(self, directories: Sequence[LogDirectory]) -> None:
        ids = {DIRECTORY_IDS: ",".join(str(each.id) for each in directories)} if self._broker else {}
        last_start.save(all_directories(self.config), self._settings | ids)


def _may_have_records(directory: str) -> bool:
    from pykbroker.broker.log.directory.log_dir import METADATA_DIRECTORY
    from pykbroker.broker.log.directory.stored_partitions import partitions_with_records

    try:
        return any(os.path.basename(each.path) != METADATA_DIRECTORY for each in partitions_with_records([directory]))
    except OSError:
        return True


def log_kept(config: BrokerConfig, kept: Mapping[str, str], *, in_image: bool, prefers_project: bool) -> None:
    """Logs each setting that is added to `config` from an earlier start, and how to replace it.

    `prefers_project` is for `up`, which remembers --set, so that it would override later edits of the project.
    """
    for name, text in kept.items():
        replacing, value = strongest_form(config, name)
        if in_image:
            step = f"start once with KAFKA_{replacing.upper().replace('.', '_')}={value}"
        elif prefers_project and (config.from_file | config.from_variables).isdisjoint(synonyms_of(name)):
            step = f'add `"{replacing}" = "{value}"` to the project\'s [settings], and restart'
        else:
            step = f"start once with --set {replacing}={value}"
        LOG.warning(
            "Continuing with %s=%s from an earlier start, because this one would delete data sooner without it. "
            "To stop using it, %s",
            *(name, text, step),
        )


def warn_of_min_isr(config: BrokerConfig, last: Mapping[str, str], image: MetadataImage) -> None:
    """Warns if the cluster's stored min.insync.replicas hides this start's setting, or the removal of the last one."""
    if config.has_zookeeper_setup or "min.insync.replicas" in {*config.texts, *last}:
        from pykbroker.broker.config.stored_min_isr import describe_override, stored_min_isr

        if warning := describe_override(stored_min_isr(image), config.min_insync_replicas):
            LOG.warning("%s", warning)
