"""ConfigError holds the one-line message that the command line prints."""

from pykbroker.broker.config import errors, parse


def test_str_is_the_message() -> None:
    assert str(errors.ConfigError("log.dirs: why")) == "log.dirs: why"
    assert parse.ConfigError is errors.ConfigError
