"""Runs the tests of the same name in tests/broker/handlers/controller over a socket."""

import pytest

from pykbroker.clock import SystemClock
from tests.broker.handlers.controller.test_describe_quorum import *  # noqa: F403


@pytest.fixture
def wall_ms():
    return SystemClock().wall_ms
