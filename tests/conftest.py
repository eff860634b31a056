"""Settings for all unit tests."""

import gc
import os

import pytest
from hypothesis import HealthCheck, settings

# Enables the invariant checks (pykbroker.verify) in this process and its subprocesses.
os.environ.setdefault("PYKBROKER_VERIFY", "1")


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    pluginmanager.import_plugin("tools.testrun.plugin")
    pluginmanager.import_plugin("tests.support.kit_timeout")
    pluginmanager.import_plugin("tests.support.stopped_clock")


def pytest_configure(config: pytest.Config) -> None:
    """Makes Hypothesis draw the same examples in every run, unless --hypothesis-seed is given."""
    settings.register_profile(
        "pykbroker",
        derandomize=config.getoption("--hypothesis-seed") is None,
        database=None,
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("pykbroker")


def pytest_runtest_teardown() -> None:
    """Undoes the gc.freeze() of a broker or spawner that ran in this process. Hypothesis fails on frozen objects."""
    gc.unfreeze()
