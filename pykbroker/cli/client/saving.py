"""pykbroker save and load: export a topic to a file and import it again, in the test kit's format.

With a registry, save reads the topic twice, to find its schemas. A failed save leaves an existing file unchanged. By
default, load compresses only records that exceed `max.message.bytes`. It skips and reports a config that the broker
rejects, and warns of a file that has schema ids but no schemas.
"""

import os
import sys
import time
from argparse import Namespace
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, closing, nullcontext
from functools import partial

from pykbroker.cli.client import source, topic_changes, topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.screen import Failure, confirm, remark, result
from pykbroker.cli.client.writer import Writer, before_writing
from pykbroker.cli.output import goes_to_file
from pykbroker.cli.progress import Progress
from pykbroker.client.offsets import END, Offsets, list_offsets
from pykbroker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.registry.transfer.frames import Rewriter, Uses
from pykbroker.serde import saved_topic
from pykbroker.serde.dumps.reader import likely_tool
from pykbroker.serde.record import NewRecord
from pykbroker.serde.saved_schema import SavedSchema
from pykbroker.serde.saved_topic import SavedTopic
from pykbroker.text import words
from pykbroker.text.escaping import escape_json


def save(kafka: Kafka, options: Namespace) -> None:
    name, path, count = options.topic, options.file or f"{options.topic}.kafka", 0
    partitions = topic_facts.chosen(topic_facts.require(kafka, [name]))
    if path != "-" and os.path.isfile(path) and os.path.getsize(path):
        confirm(options, f"{path} exists. Replace it?")
    topic_facts.remark_on_open_transactions(kafka, partitions)
    ends = list_offsets(kafka, partitions, END, "read_committed")
    starts = topic_facts.offsets_at(kafka, options.offset, ends)
    total = sum(ends.values()) - sum(starts.values())
    has_registry, unsaved = not options.no_schemas and _has_registry(kafka, options), Uses()
    with closing(Reader(kafka, ends, "read_committed")) as reader:
        try:
            schemas = _used_schemas(kafka, options, starts, ends) if has_registry else []
            with (
                nullcontext(sys.stdout) if path == "-" else saved_topic.replacing(path) as file,
                Progress(total, sys.stderr, "records", is_wanted=path != "-" or goes_to_file()) as bar,
            ):
                configs = topic_facts.configs(kafka, name)
                shown = escape_json if file.isatty() else str
                file.write(shown(saved_topic.head_line(name, len(partitions), configs, schemas)))
                reader.assign(starts)
                while not reader.is_done:
                    records = reader.poll()
                    if not (has_registry or options.no_schemas):
                        unsaved.add(records)
                    for record in records:
                        file.write(shown(saved_topic.record_line(NewRecord.of(record))))
                        count += 1
                    bar.add(reader.passed)
                file.write(saved_topic.END_LINE)
                file.flush()
        except KeyboardInterrupt:
            outcome = "the output is incomplete" if path == "-" else f"{words.name(path)} was not saved"
            # remark() flushes standard output, which would block on a pipe that is not being read.
            print(f"Stopped after {words.count(count, 'record')}; {outcome}.", file=sys.stderr, flush=True)
            raise
    unsaved.warn_of_missing((), "To save the schemas, give --registry URL", _warn)
    if path != "-":
        result(options, f"{words.count(count, 'record')} of {name} in {path}", topic=name, records=count, file=path)


def _has_registry(kafka: Kafka, options: Namespace) -> bool:
    if options.registry is not None or "schema.registry.url" in kafka.config:
        return True
    # Requesting the topic by its name would be logged as a denial if the user may not see it.
    return SCHEMAS_TOPIC in topic_facts.find(kafka)


def _used_schemas(kafka: Kafka, options: Namespace, starts: Offsets, ends: Offsets) -> list[SavedSchema]:
    """Reads the records a first time, because their schemas precede them in the file."""
    uses, total = Uses(), sum(ends.values()) - sum(starts.values())
    with (
        closing(Reader(kafka, ends, "read_committed")) as reader,
        Progress(total, sys.stderr, "records", is_wanted=options.file != "-" or goes_to_file()) as bar,
    ):
        reader.assign(starts)
        while not reader.is_done:
            uses.add(reader.poll())
            bar.add(reader.passed)
    if not uses.samples:
        return []
    from pykbroker.cli.schemas.saved import OptionalRegistry
    from pykbroker.registry.transfer.export import export_used

    with closing(OptionalRegistry(kafka, options)) as registry:
        return export_used(registry.call, options.topic, uses, _warn)


def _restore_schemas(kafka: Kafka, options: Namespace, name: str, saved: SavedTopic) -> Rewriter:
    if options.no_schemas or not saved.schemas:
        return Rewriter((), {})
    from pykbroker.cli.schemas.saved import OptionalRegistry
    from pykbroker.registry.transfer.restore import restore, warn_of_renaming

    warn_of_renaming(saved.schemas, saved.name, name, _warn)
    with closing(OptionalRegistry(kafka, options)) as registry:
        return Rewriter(saved.schemas, restore(registry.call, saved.schemas, _warn, name))


def _warn(warning: str) -> None:
    remark(f"Warning: {warning.removesuffix('.')}.")


def load(kafka: Kafka, options: Namespace) -> None:
    if source.can_be_read_twice(options.file):
        with before_writing(), source.opened(options.file) as file:
            if not likely_tool(file.peek(1)):  # a dump is always checked as a whole
                deque(_read(file, options, is_check=True)[1], maxlen=0)
    with source.opened(options.file) as file:
        with before_writing():
            if sys.stderr.isatty() and not file.seekable() and likely_tool(file.peek(1)):
                remark("The dump is loaded when it ends, so kcat and consume need -e.")
            saved, records = _read(file, options)
            name = options.topic or saved.name
            _prepare(kafka, name, saved)
            rewriter = _restore_schemas(kafka, options, name, saved)
            writer = Writer(kafka, name, options.compression, may_compress=True)
        with closing(writer), ExitStack() as stack:
            if not options.no_schemas:
                records = map(rewriter.rewrite, records)
                stack.callback(rewriter.report, _warn)  # a load that fails may have written records too
            if options.now:
                writer.write(record._replace(timestamp=None) for record in records)
            else:
                writer.write(_watching_age(records, writer.configs))
    if writer.was_deleted:
        raise Failure(f"{name} was deleted during the load, so it lacks records: delete it and load the file again")
    writer.report(options)


def _read(file: source.File, options: Namespace, *, is_check: bool = False) -> tuple[SavedTopic, Iterator[NewRecord]]:
    def warn(warning: str) -> None:
        if not is_check:
            _warn(f"{source.name_of(options.file)}: {warning}")

    try:
        return saved_topic.stream_file(file, options.topic, warn)
    except saved_topic.NotSavedTopic as error:
        raise ValueError(f"not a saved topic ({error}); `pykbroker produce` reads lines, JSON and CSV") from None


def _prepare(kafka: Kafka, name: str, saved: SavedTopic) -> None:
    topic = topic_facts.find(kafka, [name]).get(name)
    if topic is None:
        configs = saved_topic.accepted_settings(
            saved.settings, partial(topic_changes.config_rejection, kafka, name), remark
        )
        topic_changes.create(kafka, name, saved.partitions, configs)
        if saved.is_dump:
            count = words.count(saved.partitions, "partition")
            remark(f"Created {name} with {count}, which the dump needs. The original topic may have more.")
    elif len(topic.partitions) < saved.partitions:
        raise Failure(
            f"the file has {saved.partitions} partitions, {name} only {len(topic.partitions)}: "
            f"name another topic, or run `pykbroker topics alter {name} -p {saved.partitions}`"
        )
    else:
        remark(f"{name} exists: the records are appended, and its configs are not changed.")


def _watching_age(records: Iterator[NewRecord], configs: dict[str, str]) -> Iterator[NewRecord]:
    retention = int(configs.get("retention.ms", -1))
    expires = retention >= 0 and "delete" in configs.get("cleanup.policy", "")
    if expires and configs.get("message.timestamp.type") == "CreateTime":
        oldest_kept = time.time() * 1000 - retention
        for record in records:
            yield record
            if record.timestamp is not None and 0 <= record.timestamp < oldest_kept:
                kept = words.duration(retention / 1000)
                remark(f"Some records are older than retention.ms ({kept}) and may soon be deleted; --now avoids that.")
                break
    yield from records
