"""One log directory: meta.properties, lock, clean-shutdown file, names of partition directories.

(MetaProperties, MetaPropertiesEnsemble, CleanShutdownFileHandler, LocalLog.parseTopicPartitionName, FileLock)
"""

import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

from pykbroker import system
from pykbroker.broker.log.directory.failures import reason
from pykbroker.broker.log.files import Files
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.system.paths import native

# The image sets this variable. The host and other containers read its volumes with other user ids.
SHARED_VOLUMES_VARIABLE = "PYKBROKER_SHARED_VOLUMES"
META_PROPERTIES = "meta.properties"
CLEAN_SHUTDOWN = ".kafka_cleanshutdown"
# This file has the hashes of the client files that `serve --tls` and `--user` wrote. A client file with another hash
# was edited by the user, and is not overwritten.
CLIENT_FILES = "client-files.sha256"
# Files that `serve --tls` and `--user` put in the data directory: the certificate, its CA, and client configs.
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
# This file lists the project files that have started from a default directory.
PROJECTS = ".pykbroker_projects"
# This empty file shows that `pykbroker up` has formatted the directory, so that `pykbroker reset` may delete its data.
MADE_BY_UP = ".pykbroker_up"
# This file has the settings of the last start. It only explains a change, and never decides anything.
LAST_START = ".pykbroker_setup"
# This file names a log's old and new directory while set_aside.py moves its files.
RENAME_JOURNAL = ".pykbroker_rename"
# This empty file shows that a snapshot was unpacked here, and that no start has prepared it for clients yet.
RESTORED = ".pykbroker_restored"
# The files of a partition or the metadata log. A further suffix marks one that is being written or replaced.
LOG_FILES = (
    r"(\d{20}(-\d{10})?\.(log|index|timeindex|txnindex|snapshot|checkpoint)|saved-\d+-[0-9a-f]{8}\.zip"
    r"|partition\.metadata|leader-epoch-checkpoint|quorum-state|lost-end|set-aside|acknowledged-end)(\.[\w.-]+)?"
)
LOCK = ".lock"
EPHEMERAL_PREFIX = "pykbroker-tmp-"
DELETE_SUFFIX = "-delete"
METADATA_DIRECTORY = "__cluster_metadata-0"
STRAY_SUFFIX = "-stray"
FUTURE_SUFFIX = "-future"
_MAX_NAME = 255
ZOOKEEPER_DATA = (
    "Kafka wrote this directory in ZooKeeper mode. pykbroker cannot use it, because the topics' metadata is in "
    "ZooKeeper. Choose an empty directory with --data-dir or log.dirs=. To copy a topic, start that Kafka and run "
    "`pykbroker save TOPIC -b HOST:PORT`, and then load the file into pykbroker with `pykbroker load TOPIC.kafka`"
)


class LogDirError(Exception):
    """The directory cannot be used; the message tells the user what is wrong and what to do."""


@contextmanager
def as_log_dir_error(directory: str) -> Iterator[None]:
    """Converts an OSError, or a KafkaError caused by one, into a LogDirError."""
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


def is_from_zookeeper_mode(fields: Mapping[str, str]) -> bool:
    """Returns whether Kafka with ZooKeeper wrote this meta.properties. Version 0 alone may be a flipped bit."""
    return fields.get("version", "").strip() == "0" and "broker.id" in fields


def has_zookeeper_data(directory: str) -> bool:
    """Returns whether Kafka with ZooKeeper wrote the directory. Changes no file."""
    try:
        return is_from_zookeeper_mode(_written_fields(Files().read_bytes(f"{directory}/{META_PROPERTIES}")))
    except OSError:  # the code that opens the directory reports an unreadable file
        return False


def _written_fields(data: bytes) -> dict[str, str]:
    text = data.decode("utf-8", "replace")
    lines = (line.split("=", 1) for line in re.split("[\r\n]", text) if "=" in line and not line.startswith("#"))
    return {name.strip(): value for name, value in lines}


def read_meta_properties(files: Files, directory: str, *, adds_directory_id: bool = True) -> MetaProperties | None:
    """Reads meta.properties, or returns None if it is missing. Adds a missing directory id (KIP-858) to the file.

    Raises LogDirError, also if the file is invalid or not version 1.
    """
    path = f"{directory}/{META_PROPERTIES}"
    with as_log_dir_error(directory):
        try:
            data = files.read_bytes(path)
        except FileNotFoundError:
            return None
    properties = parse_meta_properties(data, directory)
    if adds_directory_id and "directory.id" not in _written_fields(data):
        write_meta_properties(files, directory, properties)
    return properties


def parse_meta_properties(data: bytes, directory: str) -> MetaProperties:
    """Parses meta.properties. A missing directory id is a random one. Raises LogDirError, which names `directory`."""
    path, written = f"{directory}/{META_PROPERTIES}", _written_fields(data)
    fields = {name: value.strip() for name, value in written.items()}
    if not fields:
        raise LogDirError(
            f"{path} is empty or damaged, as after a power failure or a disk fault (version None, expected 1). Restore "
            "it from a backup. Without one, a node of a cluster needs a file with the lines version=1, node.id=ITS_ID "
            "and the cluster.id line of another node. For a single node, delete only this file: the node keeps its "
            "records and gets a new cluster id"
        )
    if is_from_zookeeper_mode(fields):
        raise LogDirError(f"{directory}: {ZOOKEEPER_DATA}")
    if fields.get("version") != "1":
        raise LogDirError(f"{path}: unsupported version {fields.get('version')}, expected 1 (KRaft)")
    try:
        directory_id = Uuid.parse(fields["directory.id"]) if "directory.id" in fields else Uuid.random()
        return MetaProperties(read_cluster_id(written["cluster.id"]), int(fields["node.id"]), directory_id)
    except (KeyError, ValueError) as error:
        raise LogDirError(f"{path}: incomplete: {error}") from None


def read_cluster_id(text: str) -> str:
    """Decodes the text after `cluster.id=`, in which Kafka escapes characters such as =. Raises ValueError."""
    text = text.lstrip(" \t\f")
    if "\\" not in text:
        return text
    from pykbroker.broker.config.properties import unescape

    return unescape(text)


def _written_cluster_id(cluster_id: str) -> str:
    if re.fullmatch(r"[\w=-]*", cluster_id, re.ASCII):
        return cluster_id
    from pykbroker.broker.config.properties import escape

    return escape(cluster_id)


def write_meta_properties(files: Files, directory: str, properties: MetaProperties) -> None:
    """Raises LogDirError."""
    lines = (
        f"node.id={properties.node_id}",
        f"directory.id={properties.directory_id}",
        "version=1",
        f"cluster.id={_written_cluster_id(properties.cluster_id)}",
    )
    with as_log_dir_error(directory):
        files.write_atomically(f"{directory}/{META_PROPERTIES}", ("\n".join(lines) + "\n").encode())


class DirectoryLock:
    """A directory lock that both pykbroker and Apache Kafka (Java's FileLock) respect."""

    def __init__(self, directory: str) -> None:
        """Acquires the lock. Raises LogDirError if another process holds it or the file cannot be opened."""
        self.path = f"{directory}/{LOCK}"
        with as_log_dir_error(directory):
            self._fd = system.open_file(self.path, os.O_RDWR | os.O_CREAT)
        try:
            system.lock(self._fd)
        except OSError:
            os.close(self._fd)
            raise LogDirError(
                f"the data directory {directory} is in use by another broker: stop it, or choose another directory "
                "with --data-dir or log.dirs="
            ) from None

    def is_at_its_path(self) -> bool:
        """Returns whether the path still names the locked file. Raises OSError."""
        return os.path.samestat(os.stat(native(self.path)), os.fstat(self._fd))

    def release(self) -> None:
        os.close(self._fd)


def read_clean_shutdown(files: Files, directory: str) -> int | None:
    """Returns the broker epoch of the clean shutdown, -1 if the file has none, or None after an unclean shutdown."""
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
    """Deletes the clean-shutdown file durably, so that a power failure cannot restore it. Raises OSError."""
    path = f"{directory}/{CLEAN_SHUTDOWN}"
    if os.path.exists(native(path)):
        files.unlink(path)
        files.fsync_directory(directory)


def is_case_insensitive(directory: str) -> bool:
    """Returns whether the directory's file system is case-insensitive, as is the default on macOS. This is cheap."""
    return is_another_name(f"{directory}/{META_PROPERTIES.upper()}", f"{directory}/{META_PROPERTIES}")


def is_another_name(path: str, other: str) -> bool:
    """Returns whether `path` and `other`, which differ only in case, name the same file."""
    try:
        # Check the listing too, because some file systems report a different inode for each spelling of a name.
        folder, name = os.path.split(path)
        return os.path.samefile(native(path), native(other)) or name not in os.listdir(native(folder))
    except OSError:
        return False


def check_owner(path: str, tp: TopicPartition, others: Iterable[str]) -> None:
    """Raises KafkaError if `path` is one of the directories `others`, whose name differs only in case."""
    for other in others:
        if other.lower() == path.lower() and is_another_name(path, other):
            raise KafkaError(
                ErrorCode.KAFKA_STORAGE_ERROR,
                f"Cannot create a separate directory for {tp}: {path} and {other} differ only "
                "in case. Delete one of the topics, or move the data to a case-sensitive file system",
            )


def is_ephemeral(directory: str) -> bool:
    """Returns whether `directory` is in a temporary directory of --ephemeral, which no later start reads."""
    return any(part.startswith(EPHEMERAL_PREFIX) for part in Path(directory).parts)


def parse_partition_directory(name: str) -> TopicPartition | None:
    """Parses a directory name of the form topic-partition. Returns None for any other name."""
    topic, dash, number = name.rpartition("-")
    if not dash or not topic or not number.isdigit() or name.endswith((DELETE_SUFFIX, STRAY_SUFFIX, FUTURE_SUFFIX)):
        return None
    return TopicPartition(topic, int(number))


def parse_future_directory(name: str) -> TopicPartition | None:
    """Parses a directory name of the form topic-partition.uniqueid-future. Returns None for any other name."""
    if not name.endswith(FUTURE_SUFFIX):
        return None
    stem, dot, _ = name.rpartition(".")
    return parse_partition_directory(stem) if dot else None


def future_name(tp: TopicPartition) -> str:
    """Returns the directory name for a future replica (LocalLog.logFutureDirName)."""
    return f"{tp}.{Uuid.random().hex()}{FUTURE_SUFFIX}"


def is_too_long_for_a_future(tp: TopicPartition) -> bool:
    return len(future_name(tp)) > _MAX_NAME


def is_deleted_directory(name: str) -> bool:
    """Returns whether `name` is a deleted log's directory that awaits removal."""
    return name.endswith(DELETE_SUFFIX)


def deleted_name(tp: TopicPartition) -> str:
    """Returns the name topic-partition.uniqueid-delete (LocalLog.logDeleteDirName)."""
    return _capped_name(tp, DELETE_SUFFIX)


def stray_name(tp: TopicPartition) -> str:
    """Returns the name topic-partition.uniqueid-stray (LocalLog.logStrayDirName)."""
    return _capped_name(tp, STRAY_SUFFIX)


def _capped_name(tp: TopicPartition, suffix: str) -> str:
    """Returns a unique directory name with `suffix`, shortening the topic to fit 255 characters."""
    rest = f"-{tp.partition}.{Uuid.random().hex()}{suffix}"
    return tp.topic[: _MAX_NAME - len(rest)] + rest


def prepare(directory: str, files: Files | None = None) -> None:
    """Creates the directory and its parents durably, if they are missing. Raises LogDirError.

    They are private, because the metadata log has passwords in clear text.
    """
    mode = 0o777 if SHARED_VOLUMES_VARIABLE in os.environ else 0o700
    files, path = files or Files(), Path(directory)
    parents = takewhile(lambda parent: not os.path.exists(native(str(parent))), path.parents)
    missing = [] if os.path.isdir(native(directory)) else [path, *parents]
    try:
        for each in reversed(missing):
            files.make_directory(str(each), mode)
            with suppress(PermissionError):  # a parent that may be written but not read cannot be synced
                files.fsync_directory(str(each.parent))
    except OSError as error:
        raise LogDirError(f"the data directory {directory} cannot be created: {reason(directory, error)}") from None
