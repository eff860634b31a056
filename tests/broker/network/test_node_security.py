"""The security settings for connections between nodes, when the truststore changes at runtime."""

import logging

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.network.node_security import NodeSecurity
from pykbroker.ids import Endpoint
from tests.support.certificates import authority, name, sign

OTHER = Endpoint("NODES", "SASL_SSL", "localhost", 9092)


def trusting(path, **more):
    texts = {
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(path),
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
    }
    return BrokerConfig(texts | more)


def trusted(security):
    login = security.login_for(OTHER)
    assert login.mechanism == "PLAIN"
    return [dict(pair for part in one["subject"] for pair in part)["commonName"] for one in login.tls.get_ca_certs()]


def test_update_reloads_the_truststore_unless_it_is_corrupt(tmp_path, caplog):
    path = tmp_path / "ca.pem"
    path.write_text(authority().pem)
    security = NodeSecurity(trusting(path))
    assert trusted(security) == ["Authority of the tests"]
    path.write_text(sign(name("Another")).pem)
    assert trusted(security) == ["Authority of the tests"]
    security.update(trusting(path))
    assert trusted(security) == ["Another"]
    path.write_text("damaged")
    with caplog.at_level(logging.ERROR):
        security.update(trusting(path))
    assert trusted(security) == ["Another"]
    assert "Keeping the previous security settings for connections to listener NODES" in caplog.text
