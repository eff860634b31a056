"""Runs the tests of the loop over records against the C file, under AddressSanitizer and UBSan."""

import platform
import shutil
import subprocess
import sysconfig

import pytest

from compat_tests.install.unit_tests import run_pytest
from tools import build_hook, environment
from tools.environment import ROOT

pytestmark = [pytest.mark.own_broker, pytest.mark.linux, pytest.mark.timeout(1800)]

FLAGS = ("-O2", "-g", "-Wall", "-Wextra", "-Werror", "-fsanitize=address,undefined", "-fno-sanitize-recover=all")
RUNTIMES = {"gcc": "libasan.so", "clang": f"libclang_rt.asan-{platform.machine()}.so"}
TESTS = ("tests/broker/log/records/test_walk.py", "tests/record/test_golden_batches.py")


@pytest.mark.parametrize(
    "tests",
    [
        pytest.param(["compat_tests/install/c_file_cases.py"], id="comparison"),
        pytest.param(TESTS, id="unit tests", marks=pytest.mark.full),
    ],
)
@pytest.mark.parametrize(
    "compiler",
    [
        pytest.param("gcc", marks=pytest.mark.program("gcc")),
        pytest.param("clang", marks=[pytest.mark.program("clang"), pytest.mark.full]),
    ],
)
def test_the_c_file_matches_its_reference_under_sanitizers(compiler, tests, tmp_path, monkeypatch):
    for name in ("pykbroker", "tests", "compat_tests", "tools", "protocol_specs"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("node_modules", "sdk"))
    shutil.copy(environment.SETTINGS, tmp_path)
    source = tmp_path / build_hook.C_FILE
    library, headers = source.with_suffix(".abi3.so"), f"-I{sysconfig.get_path('include')}"
    subprocess.run([compiler, *FLAGS, "-shared", "-fPIC", headers, source, "-o", library], check=True)
    runtime = subprocess.check_output([compiler, f"-print-file-name={RUNTIMES[compiler]}"], text=True).strip()
    monkeypatch.setenv("LD_PRELOAD", runtime)
    monkeypatch.setenv("PYTHONMALLOC", "malloc")  # Python's own allocator would hide the ends of objects
    monkeypatch.setenv("ASAN_OPTIONS", "detect_leaks=0:malloc_context_size=0:quarantine_size_mb=16")
    assert run_pytest([*tests, "-s"], root=tmp_path, modules=[build_hook.MODULE]) == [library]
