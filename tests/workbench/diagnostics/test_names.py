"""Which names count as typos of each other, and how keys are shown."""

import pytest

from pykbroker.text import words
from pykbroker.text.near_names import spellings


@pytest.mark.parametrize(
    ("typo", "meant"),
    [
        *((typo, "temperature") for typo in ["temperatur", "temperatures", "temprature", "tempearture", "temperatore"]),
        *((typo, "temperature") for typo in ["emperature", "Temperature", "TEMPERATURE", "temperature_"]),
        *((typo, "user-events") for typo in ["user_events", "user.events", "userevents", "userEvents", "user-event"]),
        ("user-events", "userEvents"),
        ("TEMPERATUR", "TEMPERATURE"),
        ("sensor.temperatur.v1", "sensor.temperature.v1"),
    ],
)
def test_a_typo_is_recognised(typo, meant):
    assert meant in set(spellings(typo))


@pytest.mark.parametrize(
    "pair",
    [
        *("orders-1 orders-2", "orders.v1 orders.v2", "orders orders2", "orders-1 orders-11", "orders-eu orders-us"),
        *("orders orders-retry", "orders.DLT orders", "orders-dlt orders-dlq", "orders-retry-0 orders-retry-1"),
        *("topicA topicB", "topica topicb", "topic topicA", "ping pong", "orders-a orders-b"),
    ],
)
def test_siblings_are_not_typos(pair):
    first, second = pair.split()
    assert first not in set(spellings(second))
    assert second not in set(spellings(first))


@pytest.mark.parametrize(
    ("key", "shown"),
    [
        (b"user-1", "'user-1'"),
        ("a\n\x1b[2J\x9b\u202e".encode(), r"'a\n\x1b[2J\x9b\u202e'"),
        (b"\0\xff", "0x00ff"),
        (b"\xff" * 41, "0x" + "ff" * 40 + "…"),
        (("x" + "ä" * 50).encode(), "'x" + "ä" * 19 + "…'"),
    ],
)
def test_a_key_is_escaped_and_abridged(key, shown):
    assert words.key(key) == shown
