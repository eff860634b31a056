"""Reading the subscriptions and assignments that real clients send."""

import pytest

from pykbroker.workbench.state.groups import parse_classic

PARTITIONS = [("t", 0), ("t", 1), ("t", 2)]
# DescribeGroups returned these bytes for the only member of a group that reads the three partitions of topic t.
# The subscriptions of kafka-go and @platformatic/kafka claim version 1, but lack that version's field.
RECORDED = {
    "librdkafka": (
        "0003000000010001740000000000000000ffffffff0000",
        "0000000000010001740000000300000000000000010000000200000000",
    ),
    "kafka-python": ("00000000000100017400000000", "0000000000010001740000000300000000000000010000000200000000"),
    "aiokafka": ("00000000000100017400000000", "0000000000010001740000000300000000000000010000000200000000"),
    "kafkajs": ("00000000000100017400000000", "0000000000010001740000000300000000000000010000000200000000"),
    "platformatic": ("000100000001000174ffffffff", "0000000000010001740000000300000000000000010000000200000000"),
    "franz-go": (
        "000300000001000174000000040000000000000000ffffffffffff",
        "00000000000100017400000003000000000000000100000002ffffffff",
    ),
    "kafka-go": ("000100000001000174ffffffff", "00010000000100017400000003000000000000000100000002ffffffff"),
    "sarama": ("000100000001000174ffffffff00000000", "00000000000100017400000003000000000000000100000002ffffffff"),
    "sarama-sticky": (
        "000100000001000174ffffffff00000000",
        "000000000001000174000000030000000000000001000000020000001b000000010001740000000300000000000000010000"
        "000200000001",
    ),
    "java": (
        "000300000001000174ffffffff00000000ffffffffffff",
        "00030000000100017400000003000000000000000100000002ffffffff",
    ),
}


@pytest.mark.parametrize("client", RECORDED)
def test_the_topics_and_partitions_of_a_real_member_are_read(client):
    assert parse_classic(*map(bytes.fromhex, RECORDED[client])) == (["t"], PARTITIONS)


def test_malformed_bytes_never_give_a_subscriber_without_partitions():
    subscription, assignment = map(bytes.fromhex, RECORDED["java"])
    assert parse_classic(subscription[:5], assignment) == ([], PARTITIONS)
    assert parse_classic(subscription, assignment[:5]) == ([], [])
