"""Reads the data of stopped nodes, to find out whether it has secrets, and whether it has changed."""

import hashlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any
from zipfile import BadZipFile, ZipFile

from pykbroker.broker.config.redaction import redact_setting
from pykbroker.broker.coordinator.log_records import EndTransaction, LogEntry, decode_batches
from pykbroker.broker.log.directory.log_dir import METADATA_DIRECTORY
from pykbroker.broker.metadata.snapshot_records import image_to_records
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.node.snapshot.file import files_of
from pykbroker.broker.raft.inspection.stored_image import read_image
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.metadata_records import parse_record
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey
from pykbroker.protocol.sentinels import NO_PRODUCER_ID
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records

_UNREADABLE = (BadZipFile, KafkaError, MalformedFrame)
_CREDENTIALS = {"UserScramCredentialRecord": "SCRAM credentials", "DelegationTokenRecord": "delegation tokens"}
# Each start and stop writes these records. The others are what clients have changed.
_OF_STARTS = ("RegisterBrokerRecord", "RegisterControllerRecord", "ProducerIdsRecord")


def secrets_in(directory: str, brokers: int) -> list[str]:
    """Returns the secret settings' names and the kinds of credentials that a snapshot would have. Raises OSError.

    Deleted ones count too, because they stay in the metadata log. So does a file that cannot be read.
    """
    secrets = set()
    for name, file in files_of(directory, brokers).items():
        is_metadata = file.parent.name == METADATA_DIRECTORY or file.name == "bootstrap.checkpoint"
        if is_metadata and {".log", ".checkpoint", ".zip"} & set(file.suffixes):
            try:
                secrets |= {secret for record in _metadata_records(file) if (secret := _secret_of(record))}
            except _UNREADABLE:
                secrets.add(f"the unreadable {name}")
    return sorted(secrets)


def _metadata_records(file: Path) -> Iterator[Any]:
    if ".zip" in file.suffixes:
        with ZipFile(file) as archive:
            segments = [archive.read(name) for name in archive.namelist()]
    else:
        segments = [file.read_bytes()]
    for data in segments:
        for header, position in iterate_batches(data):
            if not header.is_control:
                yield from (parse_record(record.value or b"")[0] for record in iterate_records(data, position))


def _secret_of(record: Any) -> str | None:
    if (kind := type(record).__name__) != "ConfigRecord":
        return _CREDENTIALS.get(kind)
    return record.name if record.value and redact_setting(record.name, record.value) != record.value else None


def digest_of(directory: str, brokers: int) -> str | None:
    """Returns a hash that a client's write changes, and a restart does not. Raises OSError.

    Returns None if the data cannot be read.
    """
    digest = hashlib.sha256()
    try:
        if (image := read_image(f"{directory}/controller" if brokers else directory)) is None:
            return None
        for fact in sorted({*_metadata_facts(image_to_records(image)), *_log_facts(files_of(directory, brokers))}):
            digest.update(f"{fact}\n".encode())
    except _UNREADABLE:
        return None
    return digest.hexdigest()


def _metadata_facts(records: Iterable[Any]) -> Iterator[str]:
    for record in records:
        if (kind := type(record).__name__) == "PartitionRecord":  # its leader and its epochs change at each start
            yield ascii((record.topic_id, record.partition_id, record.replicas))
        elif kind not in _OF_STARTS:
            yield ascii([kind, *(getattr(record, name) for name in type(record).__slots__)])


def _log_facts(files: dict[str, Path]) -> Iterator[str]:
    group_logs: dict[Path, list[Path]] = {}
    for name, file in files.items():
        if file.name == "log-start-offset-checkpoint":
            yield from (f"{name} {line!r}" for line in file.read_bytes().splitlines()[2:])
        elif file.suffix != ".log" or file.parent.name == METADATA_DIRECTORY:
            continue
        elif file.parent.name.rpartition("-")[0] == GROUP_METADATA_TOPIC:
            group_logs.setdefault(file.parent, []).append(file)
        elif (status := file.stat()).st_size:
            yield f"{name} {status.st_size} {status.st_mtime_ns}"
    for segments in group_logs.values():
        entries = (entry for file in segments for entry in decode_batches("group", file.read_bytes()))
        yield from map(ascii, _commits(entries))


def _commits(entries: Iterable[LogEntry]) -> Iterator[object]:
    """Yields the commits in effect and in open transactions, without the time, which a restored broker renews."""
    by_producer: dict[int, dict[object, tuple[int, object]]] = {}
    in_effect = by_producer.setdefault(NO_PRODUCER_ID, {})
    for position, _, producer, content in entries:
        if isinstance(content, EndTransaction):
            ended = by_producer.pop(producer, {})
            if content.committed:
                in_effect |= {key: new for key, new in ended.items() if key not in in_effect or in_effect[key] < new}
        elif content is not None and isinstance(key := content.key, OffsetCommitKey):
            value: Any = content.value
            commit = value and (value.offset, value.leader_epoch, value.metadata)
            by_producer.setdefault(producer, {})[key.group, key.topic, key.partition] = position, commit
    for producer, commits in by_producer.items():
        yield from ((producer, key, commit) for key, (_, commit) in commits.items() if commit)
