"""Key stores that are replaced at runtime: they survive a restart, and must suit the other brokers."""

import ssl
from pathlib import Path

import pytest
import trio

from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.shared_server import StartError
from pykbroker.ids import Endpoint
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from tests.broker.node.test_broker import NODE_ID, Client, running
from tests.support.certificates import Signed, authority, name, server, sign

pytestmark = pytest.mark.slow
LOCATION = "listener.name.ssl.ssl.keystore.location"


def write(path: Path, signed: Signed) -> str:
    path.write_text(signed.key_pem + signed.pem)
    return str(path)


@pytest.fixture
def settings(tmp_path: Path) -> dict[str, str]:
    (tmp_path / "ca.pem").write_text(authority().pem)
    return {
        "listeners": "PLAINTEXT://127.0.0.1:0,SSL://localhost:0",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": write(tmp_path / "first.pem", server()),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(tmp_path / "ca.pem"),
    }


async def replace(client: Client, location: str) -> int:
    change = AlterableConfig(name=LOCATION, config_operation=AlterConfigOp.SET, value=location)
    node = AlterConfigsResource(resource_type=ConfigResourceType.BROKER, resource_name=str(NODE_ID), configs=[change])
    return (await client.ask(IncrementalAlterConfigsRequest(resources=[node]), 1)).responses[0].error_code


def endpoint(broker: Broker) -> Endpoint:
    return broker._bound[1].endpoint


async def served_certificate(broker: Broker) -> str:
    address = endpoint(broker).host, endpoint(broker).port
    return await trio.to_thread.run_sync(ssl.get_server_certificate, address)


@pytest.mark.parametrize("removes_first", [False, True])
async def test_replaced_key_store_survives_a_restart(
    tmp_path: Path, settings: dict[str, str], removes_first: bool
) -> None:
    second = sign(name("localhost"), authority())
    async with running(tmp_path / "data", **settings) as (_, client):
        assert await replace(client, write(tmp_path / "second.pem", second)) == 0
    if removes_first:
        (tmp_path / "first.pem").unlink()
    async with running(tmp_path / "data", **settings) as (broker, _):
        assert await served_certificate(broker) == second.pem
        assert broker.connect  # creates the settings for connections to other brokers
        login = broker._shared._security.login_for(endpoint(broker))
        assert login is not None
        assert login.config.get("ssl.keystore.location") == str(tmp_path / "second.pem")


async def test_start_needs_one_usable_key_store(tmp_path: Path, settings: dict[str, str]) -> None:
    async with running(tmp_path / "data", **settings) as (_, client):
        assert await replace(client, write(tmp_path / "second.pem", sign(name("localhost"), authority()))) == 0
    (tmp_path / "second.pem").unlink()
    async with running(tmp_path / "data", **settings) as (broker, _):
        assert await served_certificate(broker) == server().pem
    (tmp_path / "first.pem").unlink()
    with pytest.RaisesGroup(pytest.RaisesExc(StartError, match=r"second\.pem"), allow_unwrapped=True):
        async with running(tmp_path / "data", **settings):
            pass


@pytest.mark.parametrize(
    ("listener", "trust_store", "error"),
    [
        ("SSL", "ca.pem", ErrorCode.INVALID_REQUEST),
        ("PLAINTEXT", "ca.pem", 0),
        # With these trust stores, no broker could connect before the change either.
        ("SSL", "other.pem", 0),
        ("SSL", "missing.pem", 0),
    ],
)
async def test_a_certificate_that_other_brokers_would_not_trust_is_rejected(
    tmp_path: Path, settings: dict[str, str], listener: str, trust_store: str, error: int
) -> None:
    (tmp_path / "other.pem").write_text(sign(name("an unrelated CA")).pem)
    settings |= {"inter.broker.listener.name": listener, "ssl.truststore.location": str(tmp_path / trust_store)}
    async with running(tmp_path / "data", **settings) as (_, client):
        assert await replace(client, write(tmp_path / "trusted.pem", sign(name("localhost"), authority()))) == 0
        foreign = sign(name("localhost"), sign(name("another CA")))
        assert await replace(client, write(tmp_path / "foreign.pem", foreign)) == error
