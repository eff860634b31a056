"""pykbroker save and load: a topic to a file and back, in the format of the test kit."""

import os
import shutil
import sys
import time
from argparse import Namespace
from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TextIO

from pykbroker.cli.daily import source, topic_facts, topics
from pykbroker.cli.daily.connection import Kafka
from pykbroker.cli.daily.reader import Reader
from pykbroker.cli.daily.screen import Failure, confirm, remark, result
from pykbroker.cli.daily.topic_facts import END
from pykbroker.cli.daily.writer import Writer
from pykbroker.cli.output import goes_to_file
from pykbroker.cli.progress import Progress
from pykbroker.testing import saved_topic, tables
from pykbroker.testing.record import NewRecord
from pykbroker.testing.saved_topic import SavedTopic
from pykbroker.why import words


def save(kafka: Kafka, options: Namespace) -> None:
    name, path, count = options.topic, options.file or f"{options.topic}.kafka", 0
    partitions = topic_facts.chosen(topic_facts.require(kafka, [name]))
    if path != "-" and os.path.isfile(path) and os.path.getsize(path):
        confirm(options, f"{path} exists. Replace it?")
    topic_facts.remark_on_open_transactions(kafka, partitions)
    ends = topic_facts.offsets(kafka, partitions, END, "read_committed")
    starts = topic_facts.offsets_at(kafka, options.offset, ends)
    total = sum(ends.values()) - sum(starts.values())
    with (
        _replacing(path) as file,
        closing(Reader(kafka, ends, "read_committed")) as reader,
        Progress(total, sys.stderr, "records", is_wanted=path != "-" or goes_to_file()) as bar,
    ):
        file.write(saved_topic.head_line(name, len(partitions), topic_facts.configs(kafka, name)))
        reader.assign(starts)
        while not reader.is_done:
            records = reader.poll()
            file.writelines(saved_topic.record_line(NewRecord.of(record)) for record in records)
            count += len(records)
            bar.add(reader.passed)
    if path != "-":
        result(options, f"{words.count(count, 'record')} of {name} in {path}", topic=name, records=count, file=path)


@contextmanager
def _replacing(path: str) -> Iterator[TextIO]:
    """A file gets its name only when it is complete, so a save that fails leaves the former one."""
    if path == "-":
        yield sys.stdout
    elif os.path.exists(path) and not os.path.isfile(path):
        with open(path, "w", encoding="utf-8", newline="\n") as file:
            yield file
    else:
        target = Path(path).resolve()
        part = target.with_name(f"{target.name}.{os.urandom(4).hex()}.part")
        try:
            with part.open("x", encoding="utf-8", newline="\n") as file:
                if target.exists():
                    shutil.copymode(target, part)
                yield file
            part.replace(target)
        except OSError as error:
            raise Failure(f"{path}: {error.strerror}") from None
        finally:
            part.unlink(missing_ok=True)


def load(kafka: Kafka, options: Namespace) -> None:
    if source.can_be_read_twice(options.file):
        with source.opened(options.file) as file:
            deque(_read(file)[1], maxlen=0)
    with source.opened(options.file) as file:
        saved, records = _read(file)
        name = options.topic or saved.name
        _prepare(kafka, name, saved)
        with closing(Writer(kafka, name)) as writer:
            if options.now:
                writer.write(record._replace(timestamp=None) for record in records)
            else:
                writer.write(_watching_age(records, writer.configs))
    writer.report(options)


def _read(file: source.File) -> tuple[SavedTopic, Iterator[NewRecord]]:
    try:
        saved, records = saved_topic.stream(tables.text_lines(file))
    except ValueError as error:
        raise ValueError(f"not a saved topic ({error}); `pykbroker produce` reads lines, JSON and CSV") from None
    if not 0 < saved.partitions < 2**31:
        raise ValueError(f"a topic cannot have {saved.partitions} partitions")

    def checked(record: NewRecord) -> NewRecord:
        if not 0 <= (record.partition or 0) < saved.partitions:
            raise ValueError(f"a record is in partition {record.partition}, but the last is {saved.partitions - 1}")
        return record

    return saved, map(checked, records)


def _prepare(kafka: Kafka, name: str, saved: SavedTopic) -> None:
    topic = topic_facts.find(kafka, [name]).get(name)
    if topic is None:
        topics.create(kafka, name, saved.partitions, {key: str(value) for key, value in saved.settings.items()})
    elif len(topic.partitions) < saved.partitions:
        raise Failure(
            f"the file has {saved.partitions} partitions, {name} only {len(topic.partitions)}: "
            f"name another topic, or run `pykbroker topics alter {name} -p {saved.partitions}`"
        )
    else:
        remark(f"{name} exists: the records are appended, and its configs stay.")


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
