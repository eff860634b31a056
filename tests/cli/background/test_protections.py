"""Options that choose an address keep a listener's TLS and SASL, and new data directories are private."""

import os
import re

import pytest

from pykbroker.broker.log.directory.log_dir import SHARED_VOLUMES_VARIABLE
from pykbroker.broker.security.tls.own_authority import AUTHORITY, CERTIFICATE, provide_certificate
from pykbroker.clock import SystemClock
from pykbroker.testing import KafkaBroker
from tests.image.dockerfile import instructions

pytestmark = pytest.mark.slow
has_modes = pytest.mark.unix
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
SETTINGS = """\
listeners=OUTSIDE://localhost:1
listener.security.protocol.map=OUTSIDE:{protocol}
listener.name.outside.sasl.enabled.mechanisms=PLAIN
listener.name.outside.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
user_alice="secret";
listener.name.outside.ssl.keystore.type=PEM
listener.name.outside.ssl.keystore.location={certificate}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:alice
"""


@pytest.mark.parametrize(
    ("protocol", "options"),
    [
        ("SASL_PLAINTEXT", "--port 0"),
        ("SASL_SSL", "--port 0 --host 127.0.0.1"),
        ("SASL_SSL", "--port 0 --brokers 2"),
    ],
)
def test_only_a_client_with_a_password_is_served(cli, make_project, protocol, options):
    shop = make_project()
    provide_certificate(str(shop), ["localhost", "127.0.0.1"], SystemClock().wall_ms())
    text = SETTINGS.format(protocol=protocol, certificate=(shop / CERTIFICATE).as_posix())
    (shop / "kafka.properties").write_text(text)
    output = cli(shop, f"up --config kafka.properties {options}")
    address = re.search(r"(?<![/\w])(localhost|127\.0\.0\.1):\d{4,}", output)[0]
    login = f"security.protocol={protocol}\nssl.ca.location={(shop / AUTHORITY).as_posix()}\nsasl.mechanism=PLAIN\n"
    for name, password in (("right", "secret"), ("wrong", "guess")):
        (shop / name).write_text(f"{login}sasl.username=alice\nsasl.password={password}\n")
    assert "SASL" in cli(shop, f"topics -b {address}", 1)
    cli(shop, f"topics -b {address} -F wrong", 1)
    cli(shop, f"produce orders orders.csv -b {address} -F right")
    assert cli(shop, f"consume orders -e -b {address} -F right").count("shop") >= 2


@has_modes
@pytest.mark.parametrize(
    ("line", "folder"),
    [
        ("up --port 0", ".pykbroker/data"),
        ("up --port 0 --tls", ".pykbroker/data"),
        ("up --port 0 --brokers 1", ".pykbroker/cluster"),
        (f"format -c {os.devnull} -t {CLUSTER_ID} --standalone --set log.dirs=new", "new"),
    ],
)
def test_a_new_data_directory_is_private(cli, make_project, line, folder):
    shop = make_project()
    cli(shop, line)
    assert (shop / folder).stat().st_mode & 0o777 == 0o700


@has_modes
def test_a_kit_makes_only_a_new_directory_private(tmp_path):
    (tmp_path / "old").mkdir()
    (tmp_path / "old").chmod(0o775)
    for name, mode in (("new", 0o700), ("old", 0o775)):
        with KafkaBroker(settings={"log.dirs": str(tmp_path / name)}):
            assert (tmp_path / name).stat().st_mode & 0o777 == mode


@has_modes
def test_other_users_can_read_a_directory_that_the_image_creates(cli, tmp_path, monkeypatch):
    assert ("ENV", f"{SHARED_VOLUMES_VARIABLE}=yes") in instructions()
    monkeypatch.setenv(SHARED_VOLUMES_VARIABLE, "yes")
    cli(tmp_path, f"format -c {os.devnull} -t {CLUSTER_ID} --standalone --set log.dirs=new")
    (tmp_path / "usual").mkdir()
    assert (tmp_path / "new").stat().st_mode == (tmp_path / "usual").stat().st_mode


@pytest.mark.parametrize("brokers", ["", "--brokers 2"])
@pytest.mark.parametrize(
    ("protocol", "option", "advised"), [("SASL_PLAINTEXT", "--tls", "--user"), ("SSL", "--user a:b", "--tls")]
)
def test_one_protection_does_not_replace_the_other(cli, make_project, protocol, option, advised, brokers):
    shop = make_project()
    (shop / "kafka.properties").write_text(f"listeners={protocol}://localhost:1\n")
    assert f"Add {advised}" in cli(shop, f"up --config kafka.properties --port 0 {option} {brokers}", 1)
