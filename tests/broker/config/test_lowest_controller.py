"""All nodes of a new dynamic quorum agree on the address that may create it alone."""

from itertools import permutations

import pytest

from pykbroker.broker.config.quorum import lowest_controller


@pytest.mark.parametrize(
    ("servers", "initial"),
    [
        ([("kafka-2", 9), ("kafka-10", 1), ("Kafka-3", 1)], ""),
        ([("10.0.0.9", 2), ("10.0.0.10", 1)], "invalid"),
        ([("localhost", 9093), ("localhost", 19093)], ""),
        ([("node-1", 1), ("localhost", 1), ("127.0.0.1", 1)], ""),
        ([("kafka-1", 1), ("kafka-2", 1), ("kafka", 1)], "2@kafka-2:1:x,1@kafka-1:1:y"),
    ],
)
def test_the_order_of_the_list_does_not_matter(servers: list[tuple[str, int]], initial: str) -> None:
    environ = {"KAFKA_INITIAL_CONTROLLERS": initial}
    assert {lowest_controller(list(order), environ) for order in permutations(servers)} == {servers[0]}
