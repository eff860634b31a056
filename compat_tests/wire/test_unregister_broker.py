"""Runs the tests of the same name in tests/broker/handlers/controller over a socket."""

from tests.broker.handlers.controller.test_unregister_broker import *  # noqa: F403
