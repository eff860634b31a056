"""TopicConfig provides every setting that LogConfig requires."""

from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.values import checked_release, definitions_for
from pykbroker.broker.log.log_config import LogConfig


def test_topic_config_implements_log_config() -> None:
    config: LogConfig = TopicConfig()  # mypy checks the types
    names = [name for name in vars(LogConfig) if isinstance(getattr(LogConfig, name), property)]
    assert len(names) > 15
    for name in names:
        assert getattr(config, name) is not None, name


def test_log_config_names_are_kafka_topic_settings() -> None:
    known = {name.replace(".", "_") for name in definitions_for(checked_release("3.9")).topic}
    names = {name for name in vars(LogConfig) if isinstance(getattr(LogConfig, name), property)}
    assert names <= known
