"""The kit's options for several listeners, mutual TLS and initial topics, tested with stock clients."""

import asyncio
import socket
from contextlib import closing

import pytest
from aiokafka import AIOKafkaProducer
from confluent_kafka import Producer
from kafka import KafkaProducer
from kafka.errors import TopicAuthorizationFailedError

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from tests.support.http_broker import served

pytestmark = pytest.mark.own_broker
USERS = {"alice": "secret", "bob": "other"}
PROTOCOLS = {
    "OPEN": "PLAINTEXT",
    "LOGIN": "SASL_PLAINTEXT",
    "BOTH": "SASL_SSL",
    "MUTUAL": "SSL",
    "SASL_SSL": "SASL_SSL",
}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


def listeners(**protocols):
    return {
        "listeners": ",".join(f"{name}://127.0.0.1:0" for name in protocols),
        "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()),
    }


SETTINGS = listeners(**PROTOCOLS) | {
    "advertised.listeners": ",".join(f"{name}://localhost:0" for name in PROTOCOLS),
    "listener.name.mutual.ssl.client.auth": "required",
    "listener.name.both.ssl.client.auth": "required",
    "listener.name.login.sasl.enabled.mechanisms": "SCRAM-SHA-512",
}


def send_with_confluent(config, topic="orders"):
    errors = []
    producer = Producer(config)
    producer.produce(topic, b"tea", on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None]


def send_with_kafka_python(kwargs, topic="orders"):
    with closing(KafkaProducer(**kwargs)) as producer:
        producer.send(topic, b"tea").get(60)


@pytest.fixture(scope="module", params=[{}, {"process": True}, {"brokers": 3}], ids=["thread", "process", "cluster"])
def kafka(request):
    with KafkaBroker(settings=SETTINGS, users=USERS, tls=True, topics={"orders": 2}, **request.param) as broker:
        broker.count = request.param.get("brokers", 1)
        yield broker


@pytest.mark.parametrize("listener", PROTOCOLS)
def test_each_listener_serves_with_its_client_settings(kafka, listener):
    user = None if listener == "OPEN" else "bob"
    config = kafka.client_config(user, listener)
    assert (config["security.protocol"], config["bootstrap.servers"]) == (
        PROTOCOLS[listener],
        kafka.listeners[listener],
    )
    assert ("ssl.certificate.location" in config) == (listener in ("BOTH", "MUTUAL"))
    send_with_confluent(config)
    send_with_kafka_python(kafka.client_kwargs(user, listener.lower()))


def test_aiokafka_presents_the_client_certificate(kafka):
    async def send():
        async with AIOKafkaProducer(**await kafka.aio.client_kwargs(listener="MUTUAL")) as producer:
            await producer.send_and_wait("orders", b"tea")

    asyncio.run(send())


def test_addresses_have_the_advertised_name_and_survive_a_restart(kafka):
    before = kafka.listeners
    assert (list(before), kafka.bootstrap_servers) == (list(PROTOCOLS), before["OPEN"])
    addresses = {address for servers in before.values() for address in servers.split(",")}
    assert [address.partition(":")[0] for address in addresses] == ["localhost"] * len(PROTOCOLS) * kafka.count
    kafka.stop()
    assert kafka.start().aio.listeners == before
    send_with_confluent(kafka.client_config(listener="MUTUAL"))


def test_the_topics_exist_with_the_default_replication_factor(kafka):
    assert kafka.describe_topic("orders")[:2] == (2, kafka.count)


def test_a_user_selects_a_listener_that_can_authenticate_it(kafka):
    assert kafka.client_config()["security.protocol"] == "PLAINTEXT"
    assert kafka.client_config("bob")["bootstrap.servers"] == kafka.listeners["LOGIN"]
    assert kafka.client_config("carol")["ssl.key.location"] == kafka.client_certificate("carol").file


@pytest.mark.parametrize(
    ("user", "listener", "message"),
    [
        (None, "LOGON", "no listener 'LOGON': its listeners are OPEN, LOGIN"),
        ("bob", "OPEN", r"listener OPEN \(PLAINTEXT\) does not authenticate"),
        ("carol", "BOTH", "no user 'carol'"),
        ("c" * 65, "MUTUAL", "1 to 64 bytes"),
    ],
)
def test_impossible_client_settings_are_rejected(kafka, user, listener, message):
    with pytest.raises(ValueError, match=message):
        kafka.client_config(user, listener)


@pytest.mark.parametrize("brokers", [1, 2])
@pytest.mark.parametrize(
    ("rules", "principal"), [("DEFAULT", r"CN=Berg\, Anna/1"), ("RULE:^CN=(\\w+).*$/$1/L", "berg")]
)
def test_the_principal_comes_from_the_client_certificate(brokers, rules, principal):
    settings = {"ssl.client.auth": "required", "ssl.principal.mapping.rules": rules, "super.users": f"User:{principal}"}
    with KafkaBroker(settings=settings | AUTHORIZER, tls=True, brokers=brokers, topics=["orders"]) as kafka:
        assert kafka.client_certificate("Berg, Anna/1").subject == r"CN=Berg\, Anna/1"
        send_with_kafka_python(kafka.client_kwargs())
        send_with_kafka_python(kafka.client_kwargs("Berg, Anna/1"))
        with pytest.raises(TopicAuthorizationFailedError):
            send_with_kafka_python(kafka.client_kwargs("eve") | {"enable_idempotence": False})


def test_a_listener_keeps_its_own_sasl_settings():
    settings = listeners(KIT="SASL_PLAINTEXT", OWN="SASL_PLAINTEXT") | {
        "listener.name.own.sasl.enabled.mechanisms": "PLAIN",
        "listener.name.own.plain.sasl.jaas.config": (
            'org.apache.kafka.common.security.plain.PlainLoginModule required user_zoe="tea";'
        ),
    }
    with KafkaBroker(settings=settings, users=USERS) as kafka:
        login = {"sasl.mechanism": "PLAIN", "sasl.username": "zoe", "sasl.password": "tea"}
        assert "sasl.username" not in kafka.client_config(listener="OWN")
        send_with_confluent(kafka.client_config(listener="OWN") | login)
        send_with_confluent(kafka.client_config())


@pytest.mark.parametrize("process", [False, True], ids=["thread", "process"])
def test_an_added_broker_is_among_the_addresses(process):
    with KafkaBroker(settings=listeners(A="PLAINTEXT", B="PLAINTEXT"), brokers=2, process=process) as kafka:
        kafka.add_broker()
        assert [servers.count(",") for servers in kafka.listeners.values()] == [2, 2]


def test_the_address_of_a_proxy_does_not_replace_the_brokers_own():
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        port = proxy.getsockname()[1]
        with KafkaBroker(settings={"advertised.listeners": f"PLAINTEXT://localhost:{port}"}) as kafka:
            host, _, own = kafka.bootstrap_servers.partition(":")
            assert (host, own == str(port)) == ("127.0.0.1", False)


def test_topics_given_as_a_list_get_the_default_partition_count():
    with KafkaBroker(topics=["b", "a"], settings={"num.partitions": 4}) as kafka:
        assert (kafka.topics(), kafka.describe_topic("a").partitions) == (["a", "b"], 4)
        with pytest.raises(ValueError, match="start it with tls=True"):
            kafka.client_certificate("ann")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"settings": listeners(A="SSL"), "users": USERS, "tls": True}, r"users= applies to none .*\(A:SSL\)"),
        ({"settings": listeners(A="PLAINTEXT"), "tls": True, "brokers": 2}, "tls=True applies to none"),
        ({"settings": {"listeners": "A://127.0.0.1:0"}}, "^KafkaBroker settings: .* has no entry for A"),
        ({"settings": {"listeners": ""}}, "^KafkaBroker settings: .*listeners"),
        ({"settings": {"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9093"}, "brokers": 2}, "would collide"),
        ({"topics": "orders"}, "give names"),
        ({"topics": [("orders", 3)]}, "is not a name"),
        ({"topics": {"orders": "3"}}, "cannot have '3' partitions"),
        ({"topics": ["a b"], "process": True}, "cannot create 'a b'"),
    ],
)
def test_options_that_cannot_apply_are_rejected(options, message):
    with pytest.raises(ConfigError, match=message):
        KafkaBroker(**options).start()


def test_listeners_and_topics_work_through_the_http_api():
    with served() as api:
        kit = api.call("kits", settings=SETTINGS, users=USERS, tls=True, topics={"bills": 3}, brokers=2)
        path = f"kits/{kit['id']}"
        assert api.call(f"{path}/listeners")["OPEN"] == kit["bootstrap_servers"]
        assert api.call(f"{path}/describe_topic", topic="bills")["partitions"] == 3
        for listener in PROTOCOLS:
            send_with_confluent(api.call(f"{path}/client_config", listener=listener), "bills")
        assert api.call(f"{path}/client_certificate", name="ann")["subject"] == "CN=ann"
        assert api.call("listeners") == {"PLAINTEXT": api.call("bootstrap_servers")}
