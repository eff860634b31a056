"""Compiles and drives StreamsRestarter.java."""

import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tools.oracle.jars import SMALL, brief, jars

SOURCE = Path(__file__).with_name("StreamsRestarter.java")
TIMEOUT_SECONDS = 300


class StreamsRestarter:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def read_one(self, topic: str, *settings: str, has_store: bool = True) -> None:
        """Starts the application with the id `topic`, and waits for its first record."""
        self._run(" ".join(["start", topic, "store" if has_store else "stateless", *settings]), "got")

    def close(self) -> None:
        self._run("close", "closed")

    def _run(self, command: str, expected: str) -> None:
        assert self._process.stdout is not None
        print(command, file=self._process.stdin, flush=True)
        if f"{expected}\n" not in self._process.stdout:
            raise RuntimeError(f"Kafka Streams has ended or timed out after {command!r}")


@contextmanager
def streams_restarter(servers: str, folder: Path) -> Iterator[StreamsRestarter]:
    path = f"{jars()}/*:{folder}"
    subprocess.run(
        ["javac", *(f"-J{flag}" for flag in SMALL), "-proc:none", "-cp", path, "-d", folder, SOURCE], check=True
    )
    quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
    # RocksDB unpacks its library into the temporary directory, and a killed JVM leaves it there.
    java = ["java", "-Xmx256m", *brief(), quiet, f"-Djava.io.tmpdir={folder}", "-cp", path, SOURCE.stem]
    command = [*java, servers, str(folder / "state")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process:
        watchdog = threading.Timer(TIMEOUT_SECONDS, process.kill)
        watchdog.start()
        try:
            yield StreamsRestarter(process)
        finally:
            watchdog.cancel()
            process.kill()
