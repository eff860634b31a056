"""pykbroker save: exports a topic to a file, in the test kit's format.

With a registry, the lines wait in a Spool, because their schemas precede them in the file.
A failed save leaves an existing file unchanged.
It fails if it cannot read all records and schemas, or would replace a file that has configs or schemas which it lacks.
If only the configs cannot be read, it saves the rest and exits with 1.
"""

import os
import sys
from argparse import Namespace
from collections.abc import Generator, Iterator
from contextlib import ExitStack, closing, suppress
from itertools import chain

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records import bounds
from pykbroker.cli.client.screen import Failure, confirm, result, warn
from pykbroker.cli.common.output import PIPE_BYTES, goes_to_file
from pykbroker.cli.common.progress import Progress
from pykbroker.text import words
from pykbroker.text.escaping import escape_json
from pykbroker.workbench.client.offsets import END, Offsets, list_offsets
from pykbroker.workbench.client.reader import Jump
from pykbroker.workbench.registry.transfer.frames import Uses
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.saved_topic import SavedTopic
from pykbroker.workbench.serde.temporary.spool import Spool
from pykbroker.workbench.serde.text import text_lines


class _WholeReader(Reader):
    def __init__(self, kafka: Kafka, ends: Offsets) -> None:
        super().__init__(kafka, ends, "read_committed")

    def _report_jump(self, jump: Jump) -> None:
        name = words.name(jump.partition.topic)
        raise Failure(f"records of {name} were deleted while it was read, so it was not saved. Run the command again")


def run(kafka: Kafka, options: Namespace) -> None:
    name, path, count = options.topic, options.file or f"{options.topic}.kafka", 0
    partitions = topic_facts.chosen(topic_facts.require(kafka, [name]))
    former = None
    if path != "-" and os.path.isfile(path) and os.path.getsize(path):
        confirm(options, f"{path} exists. Replace it?")
        former = _head_of(path)
    topic_facts.remark_on_open_transactions(kafka, partitions)
    ends = list_offsets(kafka, partitions, END, "read_committed")
    starts = bounds.starts_at(kafka, options.offset, ends, "read_committed")
    total = sum(ends.values()) - sum(starts.values())
    configs = topic_facts.configs(kafka, name)
    has_configs = bool(configs or topic_facts.configs(kafka, name, with_defaults=True))
    if not has_configs and former and former.settings:
        raise Failure(
            f"{words.name(path)} was not replaced, because it has configs, and the broker does not report those of "
            f"{name}. Give this user DescribeConfigs on the topic, or save to another file"
        )
    has_registry, uses = not options.no_schemas and _has_registry(kafka, options), Uses()
    schemas: list[SavedSchema] = []

    def polls(uses: Uses | None) -> Generator[list[Record]]:
        with (
            closing(_WholeReader(kafka, ends)) as reader,
            Progress(total, sys.stderr, "records", is_wanted=path != "-" or goes_to_file()) as bar,
        ):
            reader.assign(starts)
            while not reader.is_done:
                records = reader.poll()
                if uses:
                    uses.add(records)
                yield records
                bar.add(reader.passed)

    try:
        with ExitStack() as stack:
            unread = stack.enter_context(closing(polls(None if options.no_schemas else uses)))
            pieces: Iterator[tuple[int, str]] = chain.from_iterable(map(_pieces, unread))
            if has_registry:
                spool = stack.enter_context(closing(Spool(is_optional=True)))
                for records in unread:
                    for piece in _pieces(records) if spool.is_complete else ():
                        spool.add(piece)
                schemas = _used_schemas(kafka, options, uses)
                again = stack.enter_context(closing(polls(None)))
                pieces = spool.blocks() if spool.is_complete else chain.from_iterable(map(_pieces, again))
            file = sys.stdout if path == "-" else stack.enter_context(saved_topic.replacing(path))
            shown = escape_json if file.isatty() else str
            file.write(shown(saved_topic.head_line(name, len(partitions), configs if has_configs else None, schemas)))
            for number, lines in pieces:
                file.write(shown(lines))
                if path == "-":  # Ctrl-C may drop what is in the buffer
                    file.flush()
                count += number
            if former and (lost := uses.lost(former.schemas, schemas)):
                raise Failure(
                    f"{words.name(path)} was not replaced, because it has schemas that cannot be read now "
                    f"({words.names(lost)}). Give --registry URL, or --no-schemas to save only the records"
                )
            file.write(saved_topic.END_LINE)
            file.flush()
    except KeyboardInterrupt:
        outcome = "the output is incomplete" if path == "-" else f"{words.name(path)} was not saved"
        # remark() flushes standard output, which would block on a pipe that is not being read.
        print(f"Stopped after {words.count(count, 'record')}; {outcome}.", file=sys.stderr, flush=True)
        raise
    if not has_registry:
        uses.warn_of_missing((), "To save the schemas, give --registry URL", warn)
    if path != "-":
        text = f"{words.count(count, 'record')} of {name} in {path}{'' if has_configs else ', without its configs'}"
        result(options, text, topic=name, records=count, file=path, has_configs=has_configs)
    if not has_configs:
        raise Failure(
            f"the records of {name} were saved, but the broker does not report its configs, so `load` would create it "
            "with the defaults. Give this user DescribeConfigs on the topic, or create the topic before you load it"
        )


def _head_of(path: str) -> SavedTopic | None:
    """Returns the saved topic in the file, without its records, or None if it has something else."""
    with suppress(OSError, ValueError), open(path, "rb") as file:
        return saved_topic.stream(text_lines(file))[0]
    return None


def _has_registry(kafka: Kafka, options: Namespace) -> bool:
    if options.registry is not None or "schema.registry.url" in kafka.config:
        return True
    # Requesting the topic by its name would be logged as a denial if the user may not see it.
    return SCHEMAS_TOPIC in topic_facts.find(kafka)


def _pieces(records: list[Record]) -> Iterator[tuple[int, str]]:
    """Yields the lines in small pieces, each with their number. A poll of compressed records can be very large."""
    lines: list[str] = []
    size = 0
    for line in map(saved_topic.record_line, records):
        if (size := size + len(line)) > PIPE_BYTES and lines:
            yield len(lines), "".join(lines)
            lines, size = [], len(line)
        lines.append(line)
    yield len(lines), "".join(lines)


def _used_schemas(kafka: Kafka, options: Namespace, uses: Uses) -> list[SavedSchema]:
    if not uses.samples:
        return []
    from pykbroker.cli.schemas.saved import OptionalRegistry
    from pykbroker.workbench.registry.transfer.export import export_used

    with closing(OptionalRegistry(kafka, options)) as registry:
        try:
            return export_used(registry.call, options.topic, uses, warn)
        except ValueError as error:
            raise Failure(f"{words.ended(error)} Nothing was saved; --no-schemas saves only the records") from None
