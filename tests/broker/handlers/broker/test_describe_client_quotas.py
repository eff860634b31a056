"""The order of DescribeClientQuotas. The orders were recorded from Kafka 4.4.0."""

from pykbroker.protocol.messages.alter_client_quotas import AlterClientQuotasRequest, EntityData, EntryData, OpData
from pykbroker.protocol.messages.describe_client_quotas import ComponentData, DescribeClientQuotasRequest
from pykbroker.testing import KafkaBroker
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

PRODUCE, FETCH = "producer_byte_rate", "consumer_byte_rate"
TIME, MUTATE = "request_percentage", "controller_mutation_rate"
VALUES = [[PRODUCE, FETCH, MUTATE, TIME], [FETCH, TIME, PRODUCE], [MUTATE, TIME, PRODUCE], [TIME, PRODUCE]]
CLIENTS_OF_ALICE = ["app", "web", "", None]  # "" is the entity without a client id, and None the default client id


def test_quotas_are_listed_in_kafkas_order():
    created = list(zip(CLIENTS_OF_ALICE, VALUES, strict=True))[::-1]
    entries = [
        EntryData(
            [EntityData("user", "alice"), *([] if name == "" else [EntityData("client-id", name)])],
            [OpData(key, 100.0) for key in sorted(keys)],
        )
        for name, keys in created
    ]
    request = DescribeClientQuotasRequest([ComponentData("user", 0, "alice")])
    with (
        KafkaBroker() as kafka,
        RawClient(kafka.bootstrap_servers) as client,
    ):
        client.ask(AlterClientQuotasRequest(entries), 1)
        eventually(lambda: len(client.ask(request, 1).entries) == len(entries))
        described = [
            (entry.entity[0].entity_name if len(entry.entity) > 1 else "", [value.key for value in entry.values])
            for entry in client.ask(request, 1).entries
        ]
    assert described == created[::-1]
