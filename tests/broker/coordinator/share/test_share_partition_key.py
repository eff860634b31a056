"""Tests the string form of share partition keys, and their mapping to partitions by Java's String.hashCode."""

import pytest

from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.ids import Uuid
from pykbroker.protocol.hashes import partition_for_id

TOPIC = Uuid.parse("siUfYwalTFbUkza3RPuuTw")


@pytest.mark.parametrize(
    ("group", "partition", "of_50", "of_10"),
    [
        ("g", 0, 34, 4),
        ("g", 1, 33, 3),
        ("", 0, 41, 1),
        ("a:b", 7, 13, 3),
        ("grüße-📦", 2147483647, 12, 2),
        ("payments.share", 12, 48, 8),
        ("g", -1, 24, 4),
    ],
)
def test_key_maps_to_the_same_partition_as_in_kafka(group: str, partition: int, of_50: int, of_10: int) -> None:
    key = str(SharePartitionKey(group, TOPIC, partition))
    assert (partition_for_id(key, 50), partition_for_id(key, 10)) == (of_50, of_10)


@pytest.mark.parametrize("group", ["g", "a:b", ":", "g:", " x"])
@pytest.mark.parametrize("partition", [0, -1, 2**31 - 1, -(2**31)])
def test_key_round_trips_through_its_string_form(group: str, partition: int) -> None:
    key = SharePartitionKey(group, TOPIC, partition)
    assert SharePartitionKey.parse(str(key)) == key


def test_parsing_normalizes_the_key() -> None:
    assert str(SharePartitionKey.parse(f"g:{TOPIC}==:+007::")) == f"g:{TOPIC}:7"


@pytest.mark.parametrize(
    "text",
    [
        "",
        "g",
        f"g:{TOPIC}",
        f"g:{TOPIC}:",
        f":{TOPIC}:0",
        f" \t:{TOPIC}:0",
        f"g:{TOPIC}=:0",
        f"g:{TOPIC}A:0",
        f"g:{str(TOPIC)[:-1]}:0",
        f"g:{TOPIC}:x",
        f"g:{TOPIC}:2147483648",
        f"g:{TOPIC}:{'9' * 5000}",
    ],
)
def test_malformed_key_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"is no|has no|is not"):
        SharePartitionKey.parse(text)
