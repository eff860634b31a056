"""pykbroker load: restores a saved topic or a dump in any Kafka. Its rules are in pykbroker.workbench.loading."""

import os
import sys
from argparse import Namespace
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, closing
from functools import partial
from threading import Timer
from typing import TYPE_CHECKING

from pykbroker.cli.client import source, topic_changes
from pykbroker.cli.client.connection import Kafka, describe
from pykbroker.cli.client.destination import RemoteTopic, before_writing
from pykbroker.cli.client.records.shown_spool import ShownSpool
from pykbroker.cli.client.screen import Failure, remark, warn
from pykbroker.cli.client.writer import ASSUMED_CONFIGS
from pykbroker.cli.schemas.types import rules_of
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.client.errors import ClientError
from pykbroker.workbench.loading.content import SavedRecords
from pykbroker.workbench.loading.destination import NewTopic
from pykbroker.workbench.loading.headers import HeaderFilter
from pykbroker.workbench.loading.limits import CREATE_TIME, Limits
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.dumps.recognition import likely_tool
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic

if TYPE_CHECKING:
    from pykbroker.workbench.serde.encoders import Encoders

_OPEN_PIPE_SECONDS = 3  # a dump that has not ended by then may come from a consumer that never ends


def run(kafka: Kafka, options: Namespace) -> None:
    headers = HeaderFilter(",".join(options.drop_headers))
    with closing(_Records(kafka, options, headers)) as records:
        with before_writing(), source.naming(options.file):
            saved = records.start()
            topic = _Topic(kafka, options, saved)
            settings = _accepted(kafka, topic.name, saved.settings) if topic.is_new else {}
            rules = rules_of(kafka, options, topic.name)
        loaded = saved._replace(settings=settings, records=records)
        content = SavedRecords(loaded, LoadOptions.of(options), rules, COMMAND, warn, compression=options.compression)
        writer = topic.fill(content, options.file)
    if writer.was_deleted:
        problem = f"{topic.name} was deleted during the load, so it lacks records"
        raise Failure(f"{problem}: delete it and load the file again")
    writer.report(options)
    if headers.unmatched:
        warn(f"no header matches {words.names(sorted(headers.unmatched))} of --drop-headers")
    if saved.loss:
        raise Failure(f"{source.name_of(options.file)} was loaded, but records are missing: {saved.loss}")


class _Records:
    """Iterates the file's records any number of times. It reads a file again only if they do not fit into the spool."""

    def __init__(self, kafka: Kafka, options: Namespace, headers: HeaderFilter) -> None:
        self._kafka, self._options, self._headers = kafka, options, headers
        self._file, self._opened = source.Input(options.file), ExitStack()
        self._spool = ShownSpool(is_optional=self._file.is_regular)
        self._dumped: Iterable[NewRecord] | None = None
        self._unread: Iterator[NewRecord] = iter(())
        self._is_started = False

    def start(self) -> SavedTopic:
        """Reads the first line of a saved topic, or all of a dump."""
        saved, records = self._read(self._opened.enter_context(self._file.opened()))
        if saved.is_dump:
            self._dumped = saved.records
            self._opened.close()
        else:
            self._unread = self._spool.passing(self._headers.applied(records))
        return saved

    def __iter__(self) -> Iterator[NewRecord]:
        if self._dumped is not None:
            return self._headers.applied(self._dumped)
        if not self._is_started:
            self._is_started = True
            return self._unread
        deque(self._unread, maxlen=0)
        self._opened.close()
        if self._spool.is_complete:
            return iter(self._spool)
        return self._headers.applied(self._read(self._opened.enter_context(self._file.opened()))[1])

    def _read(self, file: source.File) -> tuple[SavedTopic, Iterable[NewRecord]]:
        options = self._options
        if os.path.isfile(options.file) and file.peek(2).startswith(b"PK"):
            from pykbroker.cli.client.saving.saved_copy import read_copy

            saved = read_copy(options.file, options.topic, warn)
            return saved, saved.records
        notice = Timer(_OPEN_PIPE_SECONDS, remark, ["The dump is loaded when it ends, so kcat and consume need -e."])
        if sys.stderr.isatty() and not file.seekable() and likely_tool(file.peek(1)):
            notice.start()
        try:
            return saved_topic.stream_file(
                file,
                options.topic,
                lambda text: warn(f"{source.name_of(options.file)}: {text}"),
                ReadOptions(encoding=options.encoding, front_end=COMMAND),
                may_be_partial=True,
                encoders=None if options.no_schemas else self._encoders,
            )
        except saved_topic.NotSavedTopic as error:
            raise ValueError(
                f"not a saved topic, a dump or records ({error}); `pykbroker produce` reads lines, JSON and CSV"
            ) from None
        finally:
            notice.cancel()

    def _encoders(self, topic: str) -> Encoders:
        from pykbroker.cli.client.schema_source import RemoteSchemas
        from pykbroker.workbench.serde.encoders import encoders_for_records

        with closing(RemoteSchemas(self._kafka, self._options, topic)) as schemas:
            return encoders_for_records(schemas, rules_of(self._kafka, self._options, topic), COMMAND)

    def close(self) -> None:
        self._spool.close()
        self._opened.close()


class _Topic(RemoteTopic):
    def __init__(self, kafka: Kafka, options: Namespace, saved: SavedTopic) -> None:
        super().__init__(kafka, options, options.topic or saved.name, has_timestamps=True)
        self._saved = saved

    def limits(self, new: NewTopic | None) -> tuple[Limits, int]:
        limits, now = super().limits(new)
        return Limits({**ASSUMED_CONFIGS, **limits.configs}), now  # the writer compresses a record by that limit

    def alter(self, configs: Mapping[str, str | None]) -> None:
        try:
            super().alter(configs)
        except (ClientError, Failure) as error:
            if configs.keys() != CREATE_TIME.keys():
                raise
            alter = command("topics alter", [self.name], ["-c", "message.timestamp.type=LogAppendTime"])
            problem = f"{self.name} still has CreateTime, with which it has kept the loaded timestamps"
            raise Failure(
                f"{problem}: {words.ended(describe(error))} Do not load the file again, but run {alter}"
            ) from None

    def write(self, records: Iterable[NewRecord]) -> int:
        saved = self._saved
        if self.is_new and saved.is_dump:
            self._announce_creation("" if saved.is_handwritten else ". The original topic may have more")
        elif not (self.is_new or saved.is_dump):
            remark(f"{self.name} exists: the records are appended, and its configs are not changed.")
        elif not self.is_new and self.name == saved.name and not saved.is_handwritten:
            remark(f"{self.name} exists: the records are appended.")  # another topic is the user's own choice
        if saved.schemas and not self._options.no_schemas:
            from pykbroker.workbench.registry.transfer.restore import warn_of_renaming

            warn_of_renaming(saved.schemas, saved.name, self.name, warn)
        with closing(self._start_writer(self._options.compression, may_compress=True)) as writer:
            writer.write(records, is_ready=True)
        return writer.written


def _accepted(kafka: Kafka, name: str, settings: dict[str, str]) -> dict[str, str]:
    return saved_topic.accepted_settings(settings, partial(topic_changes.config_rejection, kafka, name), remark)
