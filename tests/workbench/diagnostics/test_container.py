"""The rule localhost_in_container applies only to the container's own broker."""

import pytest

from pykbroker.broker.config.sources.hosts import OWN_NETWORK_VARIABLE
from pykbroker.testing import KafkaBroker
from tests.support import http_broker


@pytest.mark.slow
def test_the_served_broker_is_reported_also_after_a_restart_and_kits_are_not(monkeypatch):
    monkeypatch.setenv(OWN_NETWORK_VARIABLE, "yes")
    with KafkaBroker() as kit:
        assert kit.events() == []
    with http_broker.served() as api:
        assert api.get(f"kits/{api.call('kits')['id']}/events") == []
        for _ in range(2):
            assert [event["rule"] for event in api.get("events") if not event["ended"]] == ["localhost_in_container"]
            api.call("stop")
            api.call("start")
