"""Runs the tests of the same name in tests/broker/handlers/broker over a socket."""

from tests.broker.handlers.broker.test_initialize_share_group_state import *  # noqa: F403
