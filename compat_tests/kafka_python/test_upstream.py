"""kafka-python's own integration tests, from its source distribution, pointed at the broker under test."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from importlib.metadata import version
from pathlib import Path

import pytest

from tests.support.brokers import pykbroker
from tools.archives import unpack
from tools.oracle.cluster import free_ports

RELEASE = f"kafka-python=={version('kafka-python')}"
# Uses the installed build tools. Otherwise pip would fetch the newest ones just to read the package's metadata.
SOURCE_ONLY = ("--no-deps", "--no-binary", ":all:", "--no-build-isolation")

# Tests that also fail on Kafka as started by tools/oracle/kafka.py, with the reason.
FAILS_ON_KAFKA = {
    "test_create_describe_delete_acls": "needs an authorizer",
    "test_create_partitions": "assigns replicas to broker 0, which there is not",
    "test_group": "waits 15 s for four members whose client needs longer",
    "test_transactional_producer_offsets": "the client waits for ever",
    "TestSSLConnection": "starts a broker of its own",
}

# Replaces a test module that is missing from the source distribution. Only the external broker part is needed.
SERVICE = '''
class ExternalService:
    def __init__(self, host, port):
        self.host, self.port = host, port

    def open(self):
        """The broker runs already."""

    stop = close = dump_logs = open

    def is_alive(self):
        return True


class SpawnedService:
    def __init__(self, *arguments):
        raise RuntimeError("only an external broker here")
'''

# Removes a race in the client. If a consumer subscribes while its first Metadata request is in flight, the response
# cancels the pending update, and the consumer does not request its topics for five minutes.
BOOTSTRAP_FIRST = """
from kafka import KafkaConsumer

subscribe = KafkaConsumer.subscribe


def subscribe_after_bootstrap(consumer, *arguments, **options):
    consumer.bootstrap(30_000)
    return subscribe(consumer, *arguments, **options)


KafkaConsumer.subscribe = subscribe_after_bootstrap
"""


def download_source(folder: Path) -> None:
    download = ["-m", "pip", "download", "--quiet", *SOURCE_ONLY, "--dest", str(folder), RELEASE]
    subprocess.run([sys.executable, *download], check=True)


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked source distribution."""
    folder = tmp_path_factory.mktemp("kafka-python")
    download_source(folder)
    unpack(next(folder.glob("*.tar.gz")), folder)
    root = next(path for path in folder.iterdir() if path.is_dir())
    (root / "test" / "__init__.py").touch()
    (root / "test" / "service.py").write_text(SERVICE)
    (root / "bootstrap_first.py").write_text(BOOTSTRAP_FIRST)
    (root / "servers").mkdir()
    return root


@pytest.fixture(scope="module")
def address(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Yields the broker's address. Ours sets advertised.listeners, because one of the tests expects that setting."""
    if request.config.getoption("--bootstrap") or request.config.getoption("--oracle"):
        yield request.getfixturevalue("bootstrap")
        return
    (port,) = free_ports(1)
    advertised = f"advertised.listeners=PLAINTEXT://127.0.0.1:{port}"
    with pykbroker(tmp_path_factory.mktemp("broker") / "data", advertised, port=port) as broker:
        yield broker.bootstrap


@pytest.mark.timeout(400)
@pytest.mark.full
def test_integration_suite_passes(address: str, source: Path, request: pytest.FixtureRequest) -> None:
    command = [
        sys.executable,
        "-m",
        "pytest",
        "test/integration",
        "-q",
        "-rfE",
        "--tb=short",
        "-k",
        " and ".join(f"not {name}" for name in FAILS_ON_KAFKA),
    ]
    command += ["-p", "no:cacheprovider", "-p", "no:trio", "-o", "log_level=ERROR", "-o", "addopts=", "--timeout", "60"]
    command += ["-p", "no:asyncio", "-p", "no:anyio", "-p", "no:time_machine", "-p", "bootstrap_first"]
    settings = {
        "KAFKA_URI": f"kafka://{address}",
        "KAFKA_VERSION": "4.3.0",
        "KAFKA_ROOT": str(source / "servers"),
        "PYTHONPATH": str(source),
    }
    done = subprocess.run(
        command,
        cwd=source,
        env={**os.environ, **settings},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout[-6000:]
    passed = re.search(r"(\d+) passed", done.stdout)
    assert passed is not None, done.stdout[-2000:]
    print(f"kafka-python's own tests: {passed[0]}")
    assert int(passed[1]) >= 48
