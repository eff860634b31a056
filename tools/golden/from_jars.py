"""Compiles and runs the program in java/, which gets the golden data from Kafka's classes."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from tools.oracle.jars import SMALL, OracleError, jars

SOURCES = sorted(Path(__file__).with_name("java").glob("*.java"))
# `path` and `classfile` report only flaws of the jars.
LINT = ("-Xlint:all,-path,-classfile", "-Werror")
HEAP = "-Xmx2g"  # the heap decides which damaged batches cause an OutOfMemoryError


def write(target: Path, version: str) -> None:
    """Writes uncompressed files into the folders of `target`. Raises OracleError."""
    if not shutil.which("javac"):
        raise OracleError("javac is missing. Install a JDK of version 25 or newer")
    libraries = jars(version)
    with tempfile.TemporaryDirectory(prefix="golden-classes-") as classes:
        path = f"{classes}{os.pathsep}{libraries}/*"
        options = (*(f"-J{option}" for option in SMALL), *LINT, "-proc:none", "-encoding", "UTF-8")
        _run(libraries, "javac", *options, "-cp", path, "-d", classes, *SOURCES)
        quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
        _run(libraries, "java", *SMALL, HEAP, quiet, "-cp", path, "golden.Main", version, libraries, target)


def _run(libraries: Path, *command: str | Path) -> None:
    if subprocess.run(command, check=False).returncode:
        raise OracleError(f"{command[0]} failed, see above. Adapt tools/golden/java/ to Kafka's jars in {libraries}")
