"""Tests AlterClientQuotas in the controller."""

import pytest

from pykbroker.broker.controller.client_quota_control import Alteration, alter_client_quotas, resolvable
from pykbroker.broker.metadata.image import MetadataImage

ALICE = (("user", "alice"),)


def alter(*alterations, reachable=(), **current):
    image = MetadataImage.empty()._replace(client_quotas={ALICE: current} if current else {})
    result = alter_client_quotas(image, [Alteration(*each) for each in alterations], reachable)
    changes = [(record.key, None if record.remove else record.value) for record in result.records]
    return changes, [error and error.message for error in result.response.values()]


def test_unchanged_quotas_are_not_written():
    changes, errors = alter(
        (ALICE, [("producer_byte_rate", 10.0), ("consumer_byte_rate", None), ("request_percentage", None)]),
        producer_byte_rate=10.0,
        consumer_byte_rate=5.0,
    )
    assert (changes, errors) == ([("consumer_byte_rate", None)], [None])


@pytest.mark.parametrize(
    ("entity", "quota", "message"),
    [
        ((), ("producer_byte_rate", 1.0), "Invalid empty client quota entity"),
        ((("group", "a"),), ("producer_byte_rate", 1.0), "Unhandled client quota entity type: group"),
        ((("user", ""),), ("producer_byte_rate", 1.0), "Empty user not supported"),
        (ALICE, ("producer_byte_rate", 0.0), "Quota producer_byte_rate must be greater than 0"),
        (ALICE, ("producer_byte_rate", 1.5), "producer_byte_rate cannot be a fractional value."),
        (ALICE, ("producer_byte_rate", 1e30), "Proposed value for producer_byte_rate is too large for a LONG."),
        (ALICE, ("connection_creation_rate", 1.0), "Invalid configuration key connection_creation_rate"),
        ((("ip", "10.0.0.1"),), ("request_percentage", 1.0), "Invalid configuration key request_percentage"),
        ((("ip", "no such"),), ("connection_creation_rate", 1.0), "no such is not a valid IP or resolvable host."),
        ((("ip", None), ("user", "a")), ("connection_creation_rate", 1.0), "Invalid quota entity combination, IP"),
    ],
)
def test_invalid_quota_is_rejected(entity, quota, message):
    changes, (error,) = alter((entity, [quota]), reachable=["10.0.0.1"])
    assert changes == []
    assert error.startswith(message)


def test_largest_long_is_accepted_although_a_double_rounds_it_up():
    changes, _ = alter((ALICE, [("producer_byte_rate", float(2**63 - 1))]))
    assert len(changes) == 1


def test_duplicate_keys_and_entities_are_rejected():
    _, (error,) = alter((ALICE, [("producer_byte_rate", 1.0), ("producer_byte_rate", 2.0)]))
    assert error.startswith("Duplicate quota key producer_byte_rate")
    _, (error,) = alter((ALICE, [("producer_byte_rate", 1.0)]), (ALICE, []))
    assert error == "Ignoring duplicate entity ClientQuotaEntity(entries={user=alice})"


def test_ip_addresses_count_as_resolvable_hosts():
    assert resolvable(["127.0.0.1", "::1", "", "no such host"]) >= {"127.0.0.1", "::1"}
