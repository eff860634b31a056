"""Downloads Kafka's jars once with Maven (see pom.xml), and builds the command lines that run their classes.

The Kafka version defaults to $KAFKA_VERSION, or else to the newest in VERSIONS.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

VERSIONS = ("4.4.0", "4.3.1")
VERSION = os.environ.get("KAFKA_VERSION") or VERSIONS[0]
POM = Path(__file__).resolve().parent / "pom.xml"
# The poms for Kafka's own test suites and their runner.
SUITES = POM.with_name("suites.xml")
CLIENT_SUITES = POM.with_name("client_suites.xml")
BEFORE_4 = POM.with_name("before_4.xml")
HOME = Path(os.environ.get("KAFKA_ORACLE") or Path.home() / ".cache" / "kafka-oracle")
ATTEMPTS = 2  # a download may fail once
# JVM options for a short-lived process. The first four save a third of its CPU time. The last two turn off the
# warnings about Kafka's libraries, which would mix with a tool's output.
SMALL = (
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "--enable-native-access=ALL-UNNAMED",
    "--sun-misc-unsafe-memory-access=allow",
)


class OracleError(Exception):
    """Apache Kafka cannot be downloaded or started."""


def jars(version: str = VERSION, pom: Path | None = None) -> Path:
    """Returns the folder with the jars of the pom, downloading them if needed. Raises OracleError."""
    pom = pom or (BEFORE_4 if version.startswith(("2.", "3.")) else POM)
    folder = HOME / f"jars-{version}-{hashlib.sha256(pom.read_bytes()).hexdigest()[:12]}"
    if folder.is_dir():
        return folder
    HOME.mkdir(parents=True, exist_ok=True)
    with (HOME / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.is_dir():
            _fetch(folder, version, pom)
    return folder


def _fetch(folder: Path, version: str, pom: Path) -> None:
    """Downloads into a temporary folder and renames it, so that a partial download is never used."""
    if not shutil.which("mvn"):
        raise OracleError("Maven (mvn) is not installed: it fetches Kafka's jars")
    with tempfile.TemporaryDirectory(dir=HOME, prefix="fetching-") as temporary:
        shutil.copy(pom, Path(temporary) / "pom.xml")
        goal = ["dependency:copy-dependencies", "-DoutputDirectory=jars", f"-Dkafka.version={version}"]
        for attempt in range(1, ATTEMPTS + 1):
            done = subprocess.run(["mvn", "-q", "-B", *goal], cwd=temporary, stdout=sys.stderr, check=False)
            if done.returncode == 0:
                os.rename(Path(temporary) / "jars", folder)
                return
            print(f"Maven failed, attempt {attempt} of {ATTEMPTS}", file=sys.stderr)
    raise OracleError(f"The jars of Kafka {version} cannot be fetched: see Maven's message above")


def class_archive(version: str) -> Path:
    """Returns the path of the class data sharing archive (JEP 350) that class_archive.py creates."""
    return HOME / f"classes-{version}.jsa"


def brief(version: str = VERSION) -> tuple[str, ...]:
    """Returns JVM options for a short-lived process.

    The class archive halves the startup cost. The JVM silently ignores an archive that is missing or incompatible.
    """
    return (*SMALL, f"-XX:SharedArchiveFile={class_archive(version)}", "-Xlog:cds=off", "-Xlog:cds+dynamic=off")


def java(
    name: str, *arguments: str, heap: str = "512m", options: tuple[str, ...] | None = None, version: str = VERSION
) -> list[str]:
    """Returns the command that runs a class of the jars, by default tuned for fast startup. Raises OracleError."""
    if not shutil.which("java"):
        raise OracleError("Java is not installed: the real Kafka and its tools need it")
    quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
    chosen = brief(version) if options is None else options
    return ["java", f"-Xmx{heap}", quiet, *chosen, "-cp", f"{jars(version)}/*", name, *arguments]
