"""Runs the tests of the same name in tests/broker/handlers/controller over a socket."""

from tests.broker.handlers.controller.test_list_partition_reassignments import *  # noqa: F403
