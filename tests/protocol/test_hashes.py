"""Compares Java's string hash, murmur2 and the partitions derived from them with the golden data."""

import crc32c

from pykbroker.protocol.hashes import java_string_hash, murmur2, partition_for_id
from pykbroker.workbench.serde.partitioners import MURMUR2
from tests.support.golden_data import golden_lines


def test_hashes_match_the_golden_data() -> None:
    strings = blobs = 0
    for line in golden_lines("records/primitives.jsonl.gz"):
        if line["kind"] == "string":
            strings += 1
            data = bytes.fromhex(line["utf8"])
            value = line["value"]
            assert java_string_hash(value) == line["java_hash"]
            assert partition_for_id(value, 50) == line["group_partition_of_50"]
        elif line["kind"] == "bytes":
            blobs += 1
            data = bytes.fromhex(line["hex"])
        else:
            continue
        assert murmur2(data) == line["murmur2"]
        assert MURMUR2.partition(data, 12) == line["key_partition_of_12"]
        assert crc32c.crc32c(data) == line["crc32c"]
    assert strings > 50
    assert blobs > 50


def test_partitions_match_kafkas_data_directory() -> None:
    """In golden/disk/clean, Kafka placed these ids in these of three partitions. Their hashes are negative."""
    placed = {"group-classic": 1, "group-new": 2, "group-simple": 2, "tx-open": 0}
    for name, partition in placed.items():
        assert java_string_hash(name) < 0
        assert partition_for_id(name, 3) == partition


def test_smallest_hash_has_no_absolute_value() -> None:
    assert java_string_hash("polygenelubricants") == -(2**31)
    assert partition_for_id("polygenelubricants", 50) == 0
