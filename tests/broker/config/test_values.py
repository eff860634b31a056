"""BrokerConfig exposes settings as typed attributes, with the defaults on the class."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.types import InvalidValue
from pykbroker.broker.config.values import attribute


def test_attribute_names_are_derived_from_kafka_names() -> None:
    assert attribute("log.segment.bytes") == "log_segment_bytes"
    assert attribute("a-b.c") == "a_b_c"


def test_unset_configs_have_their_defaults() -> None:
    config = BrokerConfig({"log.segment.bytes": "2000000", "unknown": "x"})
    assert (config.log_segment_bytes, config.num_partitions) == (2000000, 1)
    assert config.get("log.segment.bytes") == 2000000
    assert config.texts == {"log.segment.bytes": "2000000", "unknown": "x"}
    with pytest.raises(KeyError):
        config.get("unknown")
    assert BrokerConfig().log_segment_bytes == 1073741824


def test_invalid_value_is_rejected() -> None:
    with pytest.raises(InvalidValue):
        BrokerConfig({"log.segment.bytes": "x"})


def test_with_overrides_drops_synonyms_and_returns_a_copy() -> None:
    config = BrokerConfig({"log.roll.ms": "5", "num.partitions": "2"})
    changed = config.with_overrides({"log.roll.hours": "3"})
    assert changed.texts == {"log.roll.hours": "3", "num.partitions": "2"}
    assert (changed.log_roll_ms, changed.log_roll_hours, config.log_roll_ms) == (None, 3, 5)
