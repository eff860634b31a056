"""Runs the tests of the same name in tests/broker/handlers/controller over a socket."""

import pytest

from tests.broker.handlers.controller.test_unregister_controller import *  # noqa: F403

pytestmark = pytest.mark.since_4_4
