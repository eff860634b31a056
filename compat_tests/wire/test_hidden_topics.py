"""Runs the tests of the same name in tests/broker/handlers/broker over a socket."""

from tests.broker.handlers.broker.test_hidden_topics import *  # noqa: F403
