"""`why` claims only what it has seen: a cure, the cause of a stop, a healthy topic. A note is no problem."""

import logging

import pytest

from pykbroker.cli.main import main
from pykbroker.cli.why import _line
from pykbroker.ids import COMMANDS_CLIENT_ID
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.framing import framed
from tests.support import http_broker
from tests.support.kit_client import produce
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tests.workbench.diagnostics.test_recent_clients import look_up
from tests.workbench.diagnostics.test_why_output import why

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


def test_the_problem_of_a_client_that_gives_up_is_not_resolved(caplog):
    caplog.set_level(logging.INFO, "pykbroker.why")
    with KafkaBroker(topics=["t"], settings={"message.max.bytes": 100}) as kafka:
        with RawClient(kafka.bootstrap_servers, "shop") as client:
            client.ask(produce("t", value=b"x" * 1000), 9)
        kafka.events()
        kafka.clock.advance(minutes=2)
        [event] = kafka.events()
    assert (event.ended, event.resolved) == (True, False)
    assert "No longer seen: Client shop" in caplog.text
    assert " No longer seen: Client shop" in _line("message", event._asdict())
    assert " Over: Client shop" in _line("message", event._asdict() | {"resolved": True})


@pytest.mark.slow
def test_a_full_disk_is_open_while_it_has_stopped_the_broker_and_then_stays_in_the_history(capsys):
    with http_broker.served("--topic=t") as api:
        api.call("faults/on", kind="full_disk")
        api.ask("/api/produce", {"topic": "t", "value": "x"})
        eventually(lambda: api.get("cluster")["brokers"][0]["state"] == "down" and api.get("events"))
        assert [(event["rule"], event["ended"]) for event in api.get("events")] == [("full_disk", False)]
        for name in ([], ["billing"]):
            assert main(["why", *name, "--url", api.url]) == 1
            output = capsys.readouterr().out
            assert "injected fault full_disk" in " ".join(output.split())
            assert "topics delete" not in output
        api.call("faults/off")
        assert [(event["ended"], event["resolved"]) for event in api.get("events")] == [(True, True)]
        assert main(["why", "--url", api.url]) == 0


@pytest.mark.slow
def test_a_note_does_not_change_the_exit_code(capsys):
    with http_broker.served("--topic=t", "--set=message.max.bytes=100") as api:
        with RawClient(api.bootstrap, COMMANDS_CLIENT_ID) as client:  # an error of our own command is a note
            client.ask(produce("t", value=b"x" * 1000), 9)
        assert [event["level"] for event in api.get("events")] == ["info"]
        assert main(["why", "--url", api.url]) == 0
        output, errors = capsys.readouterr()
        assert "But see the 1 note" in output
        assert "max.message.bytes" in errors


def test_a_plain_value_among_values_with_a_schema_is_named():
    with KafkaBroker(topics=["t"]) as kafka:
        kafka.produce("t", framed(kafka.register_schema("t-value", '"string"'), b"\x02a"))
        assert "notes" not in why(kafka, "t")
        kafka.produce("t", b'{"id": 1}')
        report = why(kafka, "t")
    assert report["about"] == ["Topic t: 1 partition, 2 offsets, no group reads it now."]
    assert report["notes"][0].startswith("The value at offset 1 of t-0 has no schema id")


@pytest.mark.parametrize("order", [1, -1])
def test_a_producer_without_any_acl_gets_one_diagnosis(order):
    with KafkaBroker(topics=["t"], settings=AUTHORIZER) as kafka, RawClient(kafka.bootstrap_servers, "shop") as client:
        steps = lambda: client.ask(InitProducerIdRequest(None), 4), lambda: look_up(client, "t")
        for step in steps[::order]:
            step()
        assert [(event.rule, event.topic) for event in kafka.events()] == [("missing_permission", "t")]
