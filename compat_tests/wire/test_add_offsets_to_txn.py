"""Runs the tests of the same name in tests/broker/handlers/broker over a socket."""

from tests.broker.handlers.broker.test_add_offsets_to_txn import *  # noqa: F403
