"""Builds one program for each client library. All of them read the same commands from stdin, one on each line:

    NAME produce SERVERS TOPIC BYTES
    NAME consume SERVERS TOPIC GROUP earliest|latest commit|no-commit FAILURES
    NAME stop

Each NAME is a client of its own, whose other settings are the library's defaults. The clients share a process because
starting one costs more than the rest of a case. A producer sends two records a second. A consumer fails FAILURES times
on the record at offset 1, and gets it again in the way that is usual for its library.

A program prints its library's log and the lines `NAME sent BYTES`, `NAME assigned PARTITIONS`, `NAME got OFFSET`,
`NAME error TEXT` and `NAME closed`. At the end of stdin, it exits without closing its clients.
"""

import subprocess
import sys
from pathlib import Path

from compat_tests.franz_go import programs as go_programs
from compat_tests.node import programs as node_programs
from tools.oracle.jars import SMALL, brief, jars

SOURCE = Path(__file__).resolve().parent


def build(library: str, folder: Path) -> list[str | Path]:
    """Builds the library's program in the folder, and returns its command."""
    if library == "java":
        path = f"{jars()}/*:{folder}"
        javac = ["javac", *(f"-J{flag}" for flag in SMALL), "-proc:none"]
        subprocess.run([*javac, "-cp", path, "-d", folder, SOURCE / "Program.java"], check=True)
        return ["java", "-Xmx256m", *brief(), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path, "Program"]
    if library == "kafkajs":
        return ["node", node_programs.install(folder, SOURCE / "program.js")]
    if library in ("sarama", "kafka-go", "franz-go"):
        return [go_programs.build(folder, module=SOURCE / "go"), library]
    return [sys.executable, SOURCE / "python" / f"with_{library.replace('-', '_')}.py"]
