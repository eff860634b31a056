"""The directories that log.dir, log.dirs and metadata.log.dir name together."""

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.directories import all_directories, log_directories, metadata_directory


def test_log_dirs_takes_precedence_over_log_dir() -> None:
    assert list(log_directories(BrokerConfig({"log.dir": "/c"}))) == ["/c"]
    assert list(log_directories(BrokerConfig({"log.dir": "/c", "log.dirs": "/a,/b"}))) == ["/a", "/b"]


def test_metadata_directory_defaults_to_the_first_log_directory() -> None:
    assert metadata_directory(BrokerConfig({"log.dirs": "/b,/a"})) == "/b"
    assert metadata_directory(BrokerConfig({"log.dirs": "/b,/a", "metadata.log.dir": "/m"})) == "/m"


def test_all_directories_lists_each_directory_once() -> None:
    assert all_directories(BrokerConfig({"log.dirs": "/b,/a"})) == ["/b", "/a"]
    assert all_directories(BrokerConfig({"log.dirs": "/b,/a", "metadata.log.dir": "/a"})) == ["/b", "/a"]
    assert all_directories(BrokerConfig({"log.dirs": "/b,/a", "metadata.log.dir": "/m"})) == ["/b", "/a", "/m"]
