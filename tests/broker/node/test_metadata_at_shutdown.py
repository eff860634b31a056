"""The last broker stays in its Metadata responses until it has stopped. librdkafka can hang after an empty list."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.testing import KafkaBroker
from tests.support.raw_client import ConnectionClosed, RawClient

pytestmark = pytest.mark.slow

MAX_RESTARTS = 200


def responses_during_stop(kafka):
    responses = []
    with RawClient(kafka.bootstrap_servers) as client, ThreadPoolExecutor(1) as pool:
        stop = pool.submit(kafka.stop)
        with suppress(ConnectionClosed, ConnectionError):
            while True:
                responses.append(client.ask(MetadataRequest(topics=[]), 12))
        stop.result()
    return responses


def test_the_last_broker_lists_itself_after_its_shutdown_has_fenced_it():
    with KafkaBroker() as kafka:
        kafka.create_topic("orders")
        for _ in range(MAX_RESTARTS):  # a fenced broker responds only for a moment
            if fenced := [each for each in responses_during_stop(kafka) if each.controller_id == -1]:
                break
            kafka.start()
    assert {tuple(broker.node_id for broker in each.brokers) for each in fenced} == {(1,)}
