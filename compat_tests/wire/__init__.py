"""Raw requests without a client library: mostly the tests of tests/broker/handlers, run over a socket."""

import sys

import pytest

if "tests.broker.handlers.broker" not in sys.modules:  # it is too late if tests/ already ran in this process
    pytest.register_assert_rewrite("tests.broker.handlers.broker")
