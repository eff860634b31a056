"""Repeats the tests of `pykbroker_env`, which reorders pytest's fixtures, on the oldest supported pytest."""

import os
import subprocess
import sys

import pytest

from tests.testing.test_fixture_order import *  # noqa: F403
from tools import environment

pytestmark = pytest.mark.own_broker
VERSION = "7.3.2"  # earlier releases do not run on Python 3.14
PACKAGES = (f"pytest=={VERSION}", "pluggy==1.0.0")  # .venv has the other dependencies


@pytest.fixture(scope="module", autouse=True)
def oldest_pytest(tmp_path_factory):
    """Makes the subprocesses of the tests import that pytest."""
    folder = tmp_path_factory.mktemp("pytest")
    subprocess.run([sys.executable, *environment.PIP_INSTALL, "--no-deps", "--target", folder, *PACKAGES], check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(folder), prepend=os.pathsep)
        program = "import pytest; print(pytest.__version__)"
        assert subprocess.check_output([sys.executable, "-c", program], encoding="ascii").strip() == VERSION
        yield
