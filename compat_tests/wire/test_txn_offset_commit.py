"""Runs the tests of the same name in tests/broker/handlers/broker over a socket."""

from tests.broker.handlers.broker.test_txn_offset_commit import *  # noqa: F403
