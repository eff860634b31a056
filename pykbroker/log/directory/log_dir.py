"""One log directory: meta.properties, lock, clean-shutdown file, names of partition directories.

(MetaProperties, MetaPropertiesEnsemble, CleanShutdownFileHandler, LocalLog.parseTopicPartitionName, FileLock)
"""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from pykbroker import system
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.log.directory.failures import reason
from pykbroker.log.files import Files
from pykbroker.system.paths import native

META_PROPERTIES = "meta.properties"
CLEAN_SHUTDOWN = ".kafka_cleanshutdown"
# How `serve --tls` and `--user` have written the files for clients: one that a person has changed is the person's.
CLIENT_FILES = "client-files.sha256"
# What they leave beside the data: a certificate and its authority, and files for clients.
FOR_CLIENTS = frozenset(
    {
        CLIENT_FILES,
        "ca-key.pem",
        "ca.pem",
        "client.properties",
        "confluent-kafka.json",
        "kafka-python.json",
        "librdkafka.conf",
        "server.pem",
    }
)
LOCK = ".lock"
DELETE_SUFFIX = "-delete"
STRAY_SUFFIX = "-stray"
FUTURE_SUFFIX = "-future"
MAX_TOPIC_LENGTH = 249
_MAX_NAME = 255


class LogDirError(Exception):
    """The directory cannot be used; the message tells the user what is wrong and what to do."""


@contextmanager
def explained(directory: str) -> Iterator[None]:
    """Raises LogDirError for an OSError, also for one that a KafkaError tells of."""
    try:
        yield
    except (OSError, KafkaError) as error:
        cause = error if isinstance(error, OSError) else error.__cause__
        if not isinstance(cause, OSError):
            raise
        raise LogDirError(f"the data directory {directory} cannot be used: {reason(directory, cause)}") from error


class MetaProperties(NamedTuple):
    cluster_id: str
    node_id: int
    directory_id: Uuid


def read_meta_properties(files: Files, directory: str) -> MetaProperties | None:
    """None for a fresh directory; one that has no id, from before KIP-858, gets one, written down.

    Raises LogDirError, also for a file that is no meta.properties of version 1.
    """
    path = f"{directory}/{META_PROPERTIES}"
    with explained(directory):
        try:
            text = files.read_bytes(path).decode("utf-8", "replace")
        except FileNotFoundError:
            return None
    lines = (line.split("=", 1) for line in text.splitlines() if "=" in line and not line.startswith("#"))
    fields = {name.strip(): value.strip() for name, value in lines}
    if fields.get("version") != "1":
        raise LogDirError(f"{path}: unsupported version {fields.get('version')}, expected 1 (KRaft)")
    try:
        directory_id = Uuid.parse(fields["directory.id"]) if "directory.id" in fields else Uuid.random()
        properties = MetaProperties(fields["cluster.id"], int(fields["node.id"]), directory_id)
    except (KeyError, ValueError) as error:
        raise LogDirError(f"{path}: incomplete: {error}") from None
    if "directory.id" not in fields:
        write_meta_properties(files, directory, properties)
    return properties


def write_meta_properties(files: Files, directory: str, properties: MetaProperties) -> None:
    """Raises LogDirError."""
    lines = (
        f"node.id={properties.node_id}",
        f"directory.id={properties.directory_id}",
        "version=1",
        f"cluster.id={properties.cluster_id}",
    )
    with explained(directory):
        files.write_atomically(f"{directory}/{META_PROPERTIES}", ("\n".join(lines) + "\n").encode())


class DirectoryLock:
    """A lock that another pykbroker and a real Kafka (Java's FileLock) respect alike."""

    def __init__(self, directory: str) -> None:
        """Raises LogDirError, also when somebody else has it."""
        self.path = f"{directory}/{LOCK}"
        with explained(directory):
            self._fd = system.open_file(self.path, os.O_RDWR | os.O_CREAT)
        try:
            system.lock(self._fd)
        except OSError:
            os.close(self._fd)
            raise LogDirError(
                f"the data directory {directory} is in use by another broker: stop it, or choose another directory "
                "with --data-dir or log.dirs="
            ) from None

    def release(self) -> None:
        os.close(self._fd)


def read_clean_shutdown(files: Files, directory: str) -> int | None:
    """The broker epoch of the clean stop, -1 when the file does not say it, None after an unclean stop."""
    path = f"{directory}/{CLEAN_SHUTDOWN}"
    try:
        content = files.read_bytes(path)
    except FileNotFoundError:
        return None
    try:
        return int(json.loads(content)["brokerEpoch"])
    except (ValueError, KeyError, TypeError):
        return -1


def write_clean_shutdown(files: Files, directory: str, broker_epoch: int) -> None:
    """Raises OSError."""
    text = json.dumps({"version": 0, "brokerEpoch": broker_epoch}, separators=(",", ":"))
    files.write_atomically(f"{directory}/{CLEAN_SHUTDOWN}", text.encode())


def remove_clean_shutdown(files: Files, directory: str) -> None:
    """For good: a mark that a power cut brings back would vouch for what was never synced. Raises OSError."""
    path = f"{directory}/{CLEAN_SHUTDOWN}"
    if os.path.exists(native(path)):
        files.unlink(path)
        files.fsync_directory(directory)


def folds_names(directory: str) -> bool:
    """Whether its file system takes names that differ in case alone for one, as macOS's usual one does; cheap."""
    return is_another_name(f"{directory}/{META_PROPERTIES.upper()}", f"{directory}/{META_PROPERTIES}")


def is_another_name(path: str, other: str) -> bool:
    """Whether `path`, which differs from `other` in case alone, is there because the file system takes it for that."""
    try:
        # Some file systems give each name an inode number of its own, though not each a file.
        folder, name = os.path.split(path)
        return os.path.samefile(native(path), native(other)) or name not in os.listdir(native(folder))
    except OSError:
        return False


def parse_partition_directory(name: str) -> TopicPartition | None:
    """The partition of a directory's name, None for any other name."""
    topic, dash, number = name.rpartition("-")
    if not dash or not topic or not number.isdigit() or name.endswith((DELETE_SUFFIX, STRAY_SUFFIX, FUTURE_SUFFIX)):
        return None
    return TopicPartition(topic, int(number))


def parse_future_directory(name: str) -> TopicPartition | None:
    """The partition of topic-partition.uniqueid-future, None for any other name."""
    if not name.endswith(FUTURE_SUFFIX):
        return None
    stem, dot, _ = name.rpartition(".")
    return parse_partition_directory(stem) if dot else None


def future_name(tp: TopicPartition) -> str:
    """Of a directory that will take the place of the partition's (LocalLog.logFutureDirName)."""
    return f"{tp}.{Uuid.random().hex()}{FUTURE_SUFFIX}"


def is_too_long_for_a_future(tp: TopicPartition) -> bool:
    return len(future_name(tp)) > _MAX_NAME


def is_doomed(name: str) -> bool:
    """A directory whose topic was deleted, renamed and not removed yet."""
    return name.endswith(DELETE_SUFFIX)


def deleted_name(tp: TopicPartition) -> str:
    """topic-partition.uniqueid-delete (LocalLog.logDeleteDirName)."""
    return _capped_name(tp, DELETE_SUFFIX)


def stray_name(tp: TopicPartition) -> str:
    """topic-partition.uniqueid-stray (LocalLog.logStrayDirName)."""
    return _capped_name(tp, STRAY_SUFFIX)


def _capped_name(tp: TopicPartition, suffix: str) -> str:
    """The topic is shortened to what a file name may be."""
    rest = f"-{tp.partition}.{Uuid.random().hex()}{suffix}"
    return tp.topic[: _MAX_NAME - len(rest)] + rest


def prepare(directory: str) -> None:
    """Makes the directory. Raises LogDirError."""
    try:
        Path(native(directory)).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise LogDirError(f"the data directory {directory} cannot be created: {reason(directory, error)}") from None
