"""Every name and password that --user accepts authenticates with every client file that the broker writes."""

import json
import subprocess
from contextlib import closing

import pytest
from confluent_kafka.admin import AdminClient
from kafka import KafkaAdminClient

from compat_tests.java.tools import ToolShell
from pykbroker.broker.node import client_files
from pykbroker.broker.node.secured import Secured
from tests.support.brokers import Served

pytestmark = pytest.mark.own_broker
USERS = {
    "cn=ann,ou=a b": "a,b=c",
    "a=2Cb=3D": "=2C",
    '"it\'s" \\n;': '"it\'s" \\n \\u0041;\\',
    "#a //b /*c": "#a #b //c /*d !e",
    "${user.name}": "${env:HOME} ${{a}} %s $a",
    # SASLprep would change or prohibit these characters, but no Kafka client applies it.
    "jo\u0308rg\xad \u2168 😀": "\xa0\u2168\xad\u05d0 a\u2028😀\x85",
    "-username": "x" * 496,
    "," * 496: "\ufeff\u3000",
}


@pytest.fixture(scope="module", params=[False, True], ids=["plaintext", "tls"])
def has_tls(request):
    return request.param


@pytest.fixture(scope="module")
def folder(has_tls, tmp_path_factory):
    return tmp_path_factory.mktemp("credentials")


@pytest.fixture(scope="module")
def address(folder, has_tls):
    broker = Served(folder / "errors")
    users = [f"--user={name}:{password}" for name, password in USERS.items()]
    yield broker._serve("--port", "0", "--data-dir", str(folder / "data"), *users, *["--tls"] * has_tls)
    broker.stop()


@pytest.fixture(params=range(len(USERS)))
def files(request, address, folder, has_tls):
    """Writes the files as if this user were the first, and returns their directory."""
    name = list(USERS)[request.param]
    secured = Secured(has_tls=has_tls, users={name: USERS[name]})
    secured.directory = str(folder / "data")
    assert not client_files.write_all(secured, address)
    return folder / "data"


@pytest.fixture(scope="module")
def shell():
    with ToolShell() as running:
        yield running


def test_the_commands_authenticate(cli, files):
    for name in (client_files.JAVA, client_files.LIBRDKAFKA, client_files.KAFKA_PYTHON, client_files.CONFLUENT):
        assert cli.json(f"topics --config {files / name}") == []
        assert not cli.remarks


def test_the_python_clients_authenticate(files):
    with closing(KafkaAdminClient(**json.loads((files / client_files.KAFKA_PYTHON).read_text()))) as admin:
        assert admin.list_topics() == []
    assert AdminClient(json.loads((files / client_files.CONFLUENT).read_text())).list_topics(timeout=60).brokers


@pytest.mark.program("kcat")
def test_kcat_authenticates(files):
    """Uses PLAIN, because librdkafka before 2.6.1 cannot use SCRAM with Kafka 4."""
    command = ["kcat", "-F", str(files / client_files.LIBRDKAFKA), "-X", "sasl.mechanism=PLAIN", "-L", "-m", "60"]
    assert b"1 brokers" in subprocess.check_output(command)


@pytest.mark.java
def test_the_java_client_authenticates(files, address, shell):
    config = ("--command-config", str(files / client_files.JAVA))
    shell.run("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", address, *config, "--list")
