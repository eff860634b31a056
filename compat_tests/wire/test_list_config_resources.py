"""Runs the tests of the same name in tests/broker/handlers/broker over a socket."""

from tests.broker.handlers.broker.test_list_config_resources import *  # noqa: F403
