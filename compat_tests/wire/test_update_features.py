"""Runs the tests of the same name in tests/broker/handlers/controller over a socket."""

from tests.broker.handlers.controller.test_update_features import *  # noqa: F403
