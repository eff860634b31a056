"""kafka-python's own integration tests, from its source distribution. Their fixtures start the brokers."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from importlib.metadata import version
from pathlib import Path

import pytest

from tests.support.brokers import ROOT
from tools.archives import unpack

RELEASE = f"kafka-python=={version('kafka-python')}"
# Uses the installed build tools. Otherwise pip would fetch the newest ones just to read the package's metadata.
SOURCE_ONLY = ("--no-deps", "--no-binary", ":all:", "--no-build-isolation")

# Templates that the fixtures fill in. The source distribution lacks them.
TEMPLATES = {
    "kafka.properties": """
process.roles=broker,controller
node.id={broker_id}
log.dirs={tmp_dir}/data
listeners={transport}://{host}:{port},CONTROLLER://{host}:{controller_port}
advertised.listeners={transport}://{host}:{port}
listener.security.protocol.map={transport}:{transport},CONTROLLER:PLAINTEXT
inter.broker.listener.name={transport}
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers={host}:{controller_port}
num.partitions={partitions}
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
{acl_config}
{sasl_config}
{ssl_config}
""",
    "kafka_server_jaas.conf": "KafkaServer {{ {jaas_config} }};",
    "sasl_command.conf": """
security.protocol={transport}
sasl.mechanism={sasl_mechanism}
sasl.jaas.config={jaas_config}
""",
}
SCRIPTS = ("kafka-storage.sh", "kafka-topics.sh")

# Removes a race in the client. If a consumer gets its topics while a Metadata request is in flight, the response
# cancels the pending update, and the consumer does not request its topics for five minutes.
REFRESH_AGAIN = """
from kafka.cluster import ClusterMetadata

refresh = ClusterMetadata._do_refresh_metadata


async def refresh_again_for_new_topics(cluster, node_id):
    requested = set(cluster._topics)
    await refresh(cluster, node_id)
    if cluster._topics != requested:
        cluster.request_update()


ClusterMetadata._do_refresh_metadata = refresh_again_for_new_topics
"""


def download_source(folder: Path) -> None:
    download = ["-m", "pip", "download", "--quiet", *SOURCE_ONLY, "--dest", str(folder), RELEASE]
    subprocess.run([sys.executable, *download], check=True)


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Returns the unpacked source distribution, with the files that its fixtures need."""
    folder = tmp_path_factory.mktemp("kafka-python")
    download_source(folder)
    unpack(next(folder.glob("*.tar.gz")), folder)
    root = next(path for path in folder.iterdir() if path.is_dir())
    (root / "test" / "__init__.py").touch()
    shutil.copy(Path(__file__).with_name("upstream_service.py"), root / "test" / "service.py")
    (root / "refresh_again.py").write_text(REFRESH_AGAIN, "utf-8")
    (resources := root / "servers" / "resources" / "default").mkdir(parents=True)
    for name, template in TEMPLATES.items():
        (resources / name).write_text(template, "utf-8")
    (root / "bin").mkdir()
    for name in SCRIPTS:
        wrapper = root / "bin" / name
        wrapper.write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -m pykbroker {name} "$@"\n', "utf-8")
        wrapper.chmod(0o755)
    return root


@pytest.mark.timeout(400)
@pytest.mark.full
@pytest.mark.own_broker
@pytest.mark.parametrize(
    ("selection", "count"),
    [
        pytest.param("not TestSSLConnection", 64, id="without_tls"),
        # The fixture creates its key stores with keytool and openssl.
        pytest.param("TestSSLConnection", 2, id="tls", marks=[pytest.mark.java, pytest.mark.program("openssl")]),
    ],
)
def test_integration_suite_passes(source: Path, tmp_path: Path, selection: str, count: int) -> None:
    command = [sys.executable, "-m", "pytest", "test/integration", "-q", "-rfEs", "--tb=short", "-k", selection]
    command += ["-p", "no:cacheprovider", "-p", "no:trio", "-o", "log_level=ERROR", "-o", "addopts=", "--timeout", "60"]
    command += ["-p", "no:asyncio", "-p", "no:anyio", "-p", "no:time_machine", "-p", "refresh_again"]
    log = tmp_path / "brokers.stderr"
    # The TLS fixture passes its folder to a shell without quotes, so the path must be plain.
    with tempfile.TemporaryDirectory(dir="/tmp") as scratch:
        settings = {
            "KAFKA_VERSION": "4.3.0",
            "KAFKA_ROOT": str(source),
            "BROKER_LOG": str(log),
            "PYTHONPATH": os.pathsep.join([str(source), str(ROOT)]),
            "TMPDIR": scratch,
        }
        done = subprocess.run(
            [*command, "--basetemp", f"{scratch}/pytest"],
            cwd=source,
            env={**os.environ, **settings},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            check=False,
        )
    print(done.stdout[-6000:])
    assert done.returncode == 0
    passed = re.search(r"(\d+) passed", done.stdout)
    assert passed is not None
    assert int(passed[1]) >= count
    assert "Traceback" not in log.read_text("utf-8")
