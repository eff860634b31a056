"""A rule that raises an exception does not stop the broker, and `pykbroker why` does not say that all is well."""

import sys

import pytest

from pykbroker.cli.main import main
from tests.support import http_broker

WITH_A_BUG = """
import runpy
from pykbroker.workbench.diagnostics.rules.producers.too_large import TooLarge
TooLarge.sweep = lambda self, view: 1 / 0
runpy.run_module("pykbroker", run_name="__main__")
"""


@pytest.mark.slow
def test_a_crashed_rule_is_reported_and_is_logged_once(monkeypatch, capfd):
    monkeypatch.setattr(http_broker, "COMMAND", [sys.executable, "-c", WITH_A_BUG, *http_broker.COMMAND[3:]])
    with http_broker.served("--topic=orders") as api:
        assert main(["topics", "describe", "orders", "-b", api.bootstrap]) == 0  # the first request loads the rules
        assert [main(["why", "--url", api.url, "orders"]) for _ in range(2)] == [1, 1]
    output, errors = capfd.readouterr()
    assert output.count("Topic orders: 1 partition") == 2
    assert errors.count("may have missed a problem, because the rule too_large crashed in the last 10 min") == 2
    assert output.count("The rule too_large has a bug (ZeroDivisionError: division by zero)") == 2
    assert errors.count("Traceback") == 1
