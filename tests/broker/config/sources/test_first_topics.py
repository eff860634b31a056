"""Parses the common ways to write KAFKA_CREATE_TOPICS."""

import pytest

from pykbroker.broker.config.sources.first_topics import FirstTopic, parse

ORDERS = FirstTopic("orders", 3, 1)


@pytest.mark.parametrize(
    ("text", "topics"),
    [
        ("orders:3:1", [ORDERS]),
        ("orders:3:1,log:1:2:compact", [ORDERS, FirstTopic("log", 1, 2, "compact")]),
        ("orders:3:1, log:1:2:compact", [ORDERS, FirstTopic("log", 1, 2, "compact")]),
        ("\n  orders:3:1,\n  log:1:2\n", [ORDERS, FirstTopic("log", 1, 2)]),
        ("orders:3:1 log:1:2,", [ORDERS, FirstTopic("log", 1, 2)]),
        ("a:1:1:compact,delete,orders:3:1", [FirstTopic("a", 1, 1, "compact,delete"), ORDERS]),
        ("a.b-c_d", [FirstTopic("a.b-c_d")]),
        ("a:2", [FirstTopic("a", 2)]),
        ("a::", [FirstTopic("a")]),
        ("<TOPICS>,orders:3:1,x:y:1", ["<TOPICS>", ORDERS, "x:y:1"]),
        ("", []),
    ],
)
def test_topic_list_is_parsed(text: str, topics: list[FirstTopic | str]) -> None:
    assert list(parse(text)) == topics
