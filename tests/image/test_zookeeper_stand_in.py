"""The ZooKeeper stand-in reads each image's settings, and detects metadata that a broker would lose."""

import json
import re
import socket
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.environment import ALONE_REASON_VARIABLE
from pykbroker.broker.log.directory.log_dir import METADATA_DIRECTORY, MetaProperties, write_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.raft import control
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.voter_set import VoterNode, to_record
from pykbroker.ids import Uuid
from pykbroker.image import zookeeper
from pykbroker.image.zookeeper import member, settings
from pykbroker.image.zookeeper.broker_ids import BrokerIds
from pykbroker.image.zookeeper.health import admin_handler
from pykbroker.image.zookeeper.link import parse_connect
from pykbroker.image.zookeeper.metadata_copy import History


@pytest.mark.parametrize(
    ("host", "environ", "expected"),
    [
        ("3f2a", {"ZOOKEEPER_CLIENT_PORT": "2181", "KAFKA_OPTS": "-Dzookeeper.4lw.commands.whitelist=*"}, True),
        ("3f2a", {"ZOO_MY_ID": "1"}, True),
        ("3f2a", {"ZOO_MY_ID": "1", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"}, True),
        ("3f2a", {"ALLOW_ANONYMOUS_LOGIN": "yes", "ALLOW_PLAINTEXT_LISTENER": "yes"}, False),
        ("zoo1", {}, True),
        ("3f2a", {"KAFKA_ADVERTISED_HOST_NAME": "zookeeper"}, True),
        ("3f2a", {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://zk-1.example:2181"}, True),
        ("3f2a", {"KAFKA_ADVERTISED_HOST_NAME": "kafka"}, False),
        ("3f2a", {"KAFKA_ADVERTISED_HOST_NAME": "zookeeper", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper"}, False),
        ("3f2a", {"ZOOKEEPER_CLIENT_PORT": "2181", "KAFKA_ZOOKEEPER_CONNECT": "zk1:2181,zk2:2181/a"}, True),
        ("3f2a", {"KAFKA_ADVERTISED_HOST_NAME": "kafka-zookeeper"}, True),
        ("3f2a", {"KAFKA_ADVERTISED_HOST_NAME": "kafka-no-zookeeper"}, False),
        ("3f2a", {"KAFKA_ADVERTISED_HOST_NAME": "127.0.0.1", "KAFKA_ADVERTISED_PORT": "2181"}, True),
        ("3f2a", {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:2181"}, True),
        ("3f2a", {"KAFKA_ADVERTISED_PORT": "9092", "KAFKA_ZOOKEEPER_CONNECT": "zk2:2181"}, True),
        ("keeper", {"KAFKA_ZOOKEEPER_CONNECT": "other:2181, Keeper/path"}, True),
        ("keeper", {"KAFKA_ZOOKEEPER_CONNECT": "keeper:2182"}, False),
        ("keeper", {"KAFKA_ZOOKEEPER_CONNECT": "keeper", "KAFKA_PROCESS_ROLES": "broker"}, False),
        ("kafka", {"KAFKA_ZOOKEEPER_CONNECT": "kafka:2181"}, False),
        ("3f2a", {"KAFKA_ZOOKEEPER_CONNECT": "localhost:2181"}, False),
        ("3f2a", {"ALLOW_ANONYMOUS_LOGIN": "yes", "KAFKA_CFG_ZOOKEEPER_CONNECT": "localhost:2181"}, True),
        ("3f2a", {"ZOO_MY_ID": "1", "KAFKA_ZOOKEEPER_CONNECT": "localhost:2181", "KAFKA_BROKER_ID": "1"}, False),
        ("3f2a", {}, False),
        ("kafka-without-zookeeper", {}, False),
        ("kafka", {"ZOOKEEPER_SERVICE_HOST": "10.0.0.1", "ZOOKEEPER_PORT": "tcp://10.0.0.1:2181"}, False),
        ("kafka", {"ZOOKEEPER_CLIENT_PORT": "2181", "KAFKA_CFG_ZOOKEEPER_CONNECT": "zookeeper"}, False),
        ("zookeeper", {"ZOOKEEPER_CLIENT_PORT": "2181", "KAFKA_CFG_ZOOKEEPER_CONNECT": "zookeeper"}, True),
    ],
)
def test_a_zookeeper_container_is_recognized_by_host_name_and_environment(
    host: str, environ: dict[str, str], expected: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(socket, "gethostname", lambda: host)
    monkeypatch.setattr(zookeeper, "resolves_here", "zk2".__eq__)
    monkeypatch.setattr(socket, "if_nameindex", lambda: [(1, "lo"), (2, "eth0")])
    monkeypatch.setattr(zookeeper, "is_served_by_another", lambda port: port == 2182)
    assert bool(zookeeper.why_wanted(environ)) == expected


def test_a_broker_on_the_host_network_may_name_the_host(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket, "gethostname", lambda: "laptop")
    monkeypatch.setattr(socket, "if_nameindex", lambda: [(1, "lo"), (2, "docker0")])
    assert not zookeeper.why_wanted({"KAFKA_ZOOKEEPER_CONNECT": "laptop:2181"})


@pytest.mark.parametrize(
    "servers",
    [
        "first:2888:3888;10.0.0.2:2888:3888;third:2888:3888",
        "first:2888:3888, 0.0.0.0:2888:3888, third:2888:3888",
        "third:2888:3888::3,0.0.0.0:2888:3888::2,first:2888:3888::1",
        "server.2=0.0.0.0:2888:3888;2181 server.1=first:2888:3888:participant;0.0.0.0:2181\n",
    ],
)
def test_the_first_server_of_an_ensemble_leads(servers: str) -> None:
    assert settings.from_environment({"ZOO_SERVERS": servers, "ZOO_MY_ID": "2"}).leader == ("first", 2888)
    first = settings.from_environment({"ZOOKEEPER_SERVERS": servers, "ZOOKEEPER_SERVER_ID": "1"})
    assert (first.mode, first.peer_address, first.client_addresses) == ("leader", ("", 2888), [("", 2181)])


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        ({"ZOOKEEPER_CLIENT_PORT_ADDRESS": "127.0.0.1"}, [("127.0.0.1", 2181)]),
        ({"ZOOKEEPER_CLIENT_PORT_ADDRESS": "0.0.0.0"}, [("", 2181)]),
        ({"ZOO_CFG_clientPortAddress": "zoo", "ZOO_PORT_NUMBER": "2182"}, [("zoo", 2182)]),
        ({"ZOO_CFG_EXTRA": "tickTime=1 clientPortAddress=::1"}, [("::1", 2181)]),
        ({"ZOO_SERVERS": "server.1=zoo:2888:3888;127.0.0.1:2182"}, [("127.0.0.1", 2182)]),
        ({"ZOO_SERVERS": "server.1=a:1:2;a:3 server.2=b:1:2;[::1]:4", "ZOO_MY_ID": "2"}, [("::1", 4)]),
        ({"ZOO_SERVERS": "server.1=zoo:2888:3888;2182", "ZOO_CFG_EXTRA": "clientPortAddress=zoo"}, [("zoo", 2182)]),
        ({"ZOO_CFG_EXTRA": "clientPort=1 clientPortAddress=a secureClientPort=2"}, [("a", 1), ("", 2)]),
        ({"ZOO_PORT": "1", "ZOO_TLS_PORT_NUMBER": "2", "ZOO_CFG_secureClientPortAddress": "b"}, [("", 1), ("b", 2)]),
    ],
)
def test_each_client_port_has_its_address(environ: dict[str, str], expected: list[tuple[str, int]]) -> None:
    assert settings.from_environment(environ).client_addresses == expected


@pytest.mark.parametrize(
    ("others", "host"),
    [
        ({}, ""),
        ({"ZOO_CFG_secureClientPortAddress": "b"}, "b"),
        ({"ZOO_PORT_NUMBER": "1", "ZOO_CFG_clientPortAddress": "localhost"}, ""),
        ({"ZOO_SERVERS": "server.1=a:2888:3888;127.0.0.1:1"}, ""),
    ],
)
@pytest.mark.parametrize("secure", ["ZOOKEEPER_SECURE_CLIENT_PORT", "ZOO_TLS_PORT_NUMBER"])
def test_a_secure_port_needs_a_plain_one_and_the_advice_keeps_its_address(
    secure: str, others: dict[str, str], host: str
) -> None:
    environ = {secure: "2182", **others}
    with pytest.raises(ConfigError, match="On each broker, remove KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE") as raised:
        settings.from_environment(environ)
    steps = re.search(r"To accept that, remove (\w+) and set (.+?)(?:, and delete (\S+) .*?)?\. On", str(raised.value))
    del environ[steps[1]]
    environ = {name: value.removesuffix(steps[3] or "") for name, value in environ.items()}
    environ.update(step.split("=") for step in steps[2].split(" and "))
    assert settings.from_environment(environ).client_addresses == [(host, 2182)]


def test_a_file_with_only_a_secure_port_gets_the_names_of_settings(tmp_path: Path) -> None:
    (file := tmp_path / "zoo.cfg").write_text("secureClientPort=2182", "utf-8")
    with pytest.raises(ConfigError, match="remove secureClientPort and set clientPort=2182"):
        settings.from_file(str(file))


def test_a_file_and_its_dynamic_file_give_the_address(tmp_path: Path) -> None:
    file, dynamic = tmp_path / "zoo.cfg", tmp_path / "zoo.cfg.dynamic"
    file.write_text("clientPortAddress=a\nadmin.serverAddress=b", "utf-8")
    assert settings.from_file(str(file))[:2] == ([("a", 2181)], ("b", 8080))
    file.write_text(f"dynamicConfigFile={dynamic.as_posix()}", "utf-8")
    assert settings.from_file(str(file)).client_addresses == [("", 2181)]
    dynamic.write_text("server.1=a:2888:3888;c:2181\nserver.2=b:2888:3888;d:2181", "utf-8")
    assert settings.from_file(str(file)).client_addresses == [("c", 2181)]


@pytest.mark.parametrize(("on_all", "host"), [("no", "first"), ("yes", "")])
def test_an_ensemble_with_a_client_address_also_restricts_its_own_port(on_all: str, host: str) -> None:
    environ = {"ZOO_SERVERS": "first:2888:3888,second:2888:3888", "ZOO_CFG_clientPortAddress": "127.0.0.1"}
    assert settings.from_environment(environ | {"ZOO_LISTEN_ALLIPS_ENABLED": on_all}).peer_address == (host, 2888)


def test_stored_ids_follow_the_listeners_and_are_never_generated_again(tmp_path: Path) -> None:
    file = tmp_path / "ids.json"
    file.write_text(json.dumps({"restored 1001": 1001, '[["a", 1]]': 1002}), "utf-8")
    ids = BrokerIds(file)
    ids.store({1001: [("a", 1)]})
    ids.store({1001: [("a", 2)]})
    assert (ids.find([("a", 1)]), ids.find([("a", 2)]), ids.unused({1003})) == (None, 1001, 1004)
    assert json.loads(file.read_text("utf-8")) == {'[["a", 2]]': 1001, "replaced 1002": 1002}, "the format of 0.9.1"


def test_an_id_from_the_settings_is_not_given_to_another_broker(tmp_path: Path) -> None:
    ids = BrokerIds(tmp_path / "ids.json")
    ids.store({1: [("a", 1)]})
    assert ids.find([("a", 1)]) is None


@pytest.mark.parametrize(
    ("environ", "message"),
    [
        ({"ZOOKEEPER_CLIENT_PORT": "21 81"}, "use a port number"),
        ({"ZOO_SERVERS": "a:2888:3888 b:2888:3888", "ZOO_MY_ID": "3"}, "use one of 1, 2"),
        ({"ZOO_SERVERS": "a:2888 b:2888:3888"}, "write each as HOST:2888:3888"),
    ],
)
def test_invalid_settings_are_rejected(environ: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        settings.from_environment(environ)


def test_a_connect_string_is_parsed_into_addresses_and_chroot() -> None:
    assert parse_connect('"a:1, b,[::1]:2/x/y/"') == ([("a", 1), ("b", 2181), ("::1", 2)], "/x/y")
    with pytest.raises(ValueError, match="is not HOST:PORT"):
        parse_connect("${HOST}:2181")


def test_history_contains_a_position_only_up_to_the_end_of_its_epoch() -> None:
    history = History({5: 10, 9: 30}, is_trimmed=False)
    positions = [(5, 10), (9, 20), (5, 11), (7, 12), (10, 20), (4, 3)]
    assert [history.contains(position) for position in positions] == [True, True, False, False, False, False]
    assert history._replace(is_trimmed=True).contains((4, 3))


@pytest.mark.parametrize(("suffix", "cause"), [("", "cannot reach ZooKeeper within 0 s"), (":x", "is not HOST:PORT")])
def test_a_new_broker_without_zookeeper_exits_and_writes_nothing(
    suffix: str, cause: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(member, "configure", lambda: None)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        written = {"zookeeper.connect": f"127.0.0.1:{closed.getsockname()[1]}{suffix}", "log.dirs": str(tmp_path)}
        with pytest.raises(ConfigError, match=cause):
            member.join({}, written | {"zookeeper.connection.timeout.ms": "0"})
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("is_dynamic", [False, True])
@pytest.mark.parametrize("voters", [(1,), (9,), (1, 2)])
def test_only_the_only_voter_was_its_own_controller(
    voters: tuple[int, ...], is_dynamic: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(member, "configure", lambda: None)
    monkeypatch.setattr(member._Session, "_keep_open", lambda *_: None)
    monkeypatch.setattr(member.Presence, "keep", lambda _: None)  # its thread would poll port 2181 for ever
    write_meta_properties(Files(), str(tmp_path), MetaProperties("cluster", 1, Uuid.random()))
    (log := tmp_path / METADATA_DIRECTORY).mkdir()
    records = [(control.LEADER_CHANGE, control.leader_change(voters[0], voters))]
    records += control.voters_change(1, to_record(map(VoterNode, voters))) if is_dynamic else []
    (log / f"{0:020}.log").write_bytes(control.control_batch(records, base_offset=0, epoch=1, timestamp=0))
    quorum_state.write(str(log), quorum_state.QuorumState(voters[0], 1, voters=voters, version=int(is_dynamic)))
    environ: dict[str, str] = {}
    written = {"zookeeper.connect": "127.0.0.1", "log.dirs": str(tmp_path)}
    if voters == (1,):
        member.join(environ, written)
        assert "was its own controller" in environ[ALONE_REASON_VARIABLE]
    else:
        with pytest.raises(ConfigError, match=f"KRaft cluster with controllers? {', '.join(map(str, voters))}, and"):
            member.join(environ, written)


@pytest.mark.parametrize(("command", "status"), [("ruok", b"200"), ("other", b"404")])
def test_the_admin_server_responds_to_head_without_a_body(command: str, status: bytes) -> None:
    client, server = socket.socketpair()
    with client, client.makefile("rb") as reader:
        client.sendall(f"HEAD /commands/{command} HTTP/1.0\r\n\r\n".encode())
        with server:
            admin_handler(settings.from_environment({}))(server, ("127.0.0.1", 0), None)
        head, _, body = reader.read().partition(b"\r\n\r\n")
    assert (head.split()[1], body) == (status, b"")
