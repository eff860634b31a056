"""Runs the tests of the same name in tests/broker/handlers/broker over a socket."""

from tests.broker.handlers.broker.test_read_share_group_state_summary import *  # noqa: F403
