"""pykbroker works with the lowest versions of its dependencies that pyproject.toml allows."""

import subprocess
import sys
from pathlib import Path

import pytest

from compat_tests.install.installing import TIMEOUT_SECONDS
from compat_tests.install.unit_tests import run_pytest
from tools import environment

pytestmark = [pytest.mark.full, pytest.mark.own_broker, pytest.mark.timeout(TIMEOUT_SECONDS)]

MODULES = ("trio", "crc32c", "zstandard", "cramjam", "cryptography", "jwt", "h11", "argcomplete", "xxhash", "regex")
MODULES += ("psutil", "javaproperties", "dns")
# Tasks, sockets, TLS, records, Avro, patterns, processes, properties files, and a broker with every codec.
UNIT_TESTS = ("-m", "not slow", "tests/record", "tests/broker/network", "tests/workbench/serde/test_avro.py")
UNIT_TESTS += ("tests/broker/coordinator/group/modern/test_xxh3.py", "tests/broker/security/sasl/test_signed_tokens.py")
UNIT_TESTS += (
    "tests/broker/security/tls/test_distinguished_names.py",
    "tests/workbench/schemas/json_schema/test_patterns.py",
)
UNIT_TESTS += ("tests/workbench/supervisor/test_status.py", "tests/broker/config/test_properties.py")
EVERY_CODEC = ("compat_tests/confluent/test_confluent.py::test_every_codec_round_trips",)


@pytest.mark.skipif(
    not environment.is_oldest_python(),
    reason=f"the lowest versions of the dependencies have wheels only for Python {environment.OLDEST_PYTHON}",
)
def test_the_lowest_versions_pass_the_tests_that_use_them(tmp_path: Path) -> None:
    install = (sys.executable, *environment.PIP_INSTALL, "--no-deps", "--target", tmp_path)
    command = environment.at_low_priority(*install, *environment.lowest_versions())
    subprocess.run(command, check=True)
    for tests in (UNIT_TESTS, EVERY_CODEC):
        files = run_pytest(tests, packages=tmp_path, modules=MODULES)
        assert [file for file in files if not file.is_relative_to(tmp_path)] == []
