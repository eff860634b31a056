"""Creates the class data sharing archive (JEP 350) that speeds up the tests' JVMs, by running Kafka once."""

import fcntl
import os
import shutil
import tempfile
from pathlib import Path

from tools.oracle.cluster import Node, format_storage, free_ports, node_properties, write_properties
from tools.oracle.jars import HOME, SMALL, VERSION, OracleError, class_archive, jars


def make(version: str = VERSION) -> None:
    """Creates the archive, unless one exists for these jars and this JVM. Raises OracleError, OSError."""
    made_of = _made_of(version)
    archive = class_archive(version)
    stamp = archive.with_suffix(".of")
    with (HOME / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if archive.exists() and stamp.exists() and stamp.read_text() == made_of:
            return
        with tempfile.TemporaryDirectory(dir=HOME, prefix="classes-") as folder:
            _record(Path(folder), Path(folder) / archive.name, version)
            stamp.unlink(missing_ok=True)
            os.rename(Path(folder) / archive.name, archive)  # atomic, because a partial archive crashes the JVM
        stamp.write_text(made_of)


def _made_of(version: str) -> str:
    """Returns a fingerprint of the JVM and the jars, including their modification time, which the JVM checks."""
    java = Path(shutil.which("java") or "java").resolve()
    release = java.parent.parent / "release"
    folder = jars(version)
    return f"{folder} {folder.stat().st_mtime_ns}\n{java}\n{release.read_text() if release.exists() else ''}"


def _record(folder: Path, archive: Path, version: str) -> None:
    port, controller_port = free_ports(2)
    properties = folder / "server.properties"
    write_properties(properties, node_properties(1, port, controller_port, 1, folder / "data"))
    format_storage(properties, version=version)
    node = Node(properties, port, folder, "256m", (*SMALL, f"-XX:ArchiveClassesAtExit={archive}"), version)
    try:
        node.await_port()
    finally:
        node.stop()
    if not archive.exists():
        raise OracleError(f"no archive of classes was made: {node.output.read_text()[-2000:]}")
