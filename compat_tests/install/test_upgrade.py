"""Today's wheel installs over each release, in an environment with the oldest packages that the release allowed."""

import subprocess
import sys
import zipfile
from importlib import metadata
from pathlib import Path

import pytest

from compat_tests.install.installing import TIMEOUT_SECONDS, assert_serves_a_record, install, pip, site_packages
from tools import build_hook, environment
from tools.environment import PROGRAMS, ROOT
from tools.released import tree
from tools.released.plan import read_releases

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(TIMEOUT_SECONDS), pytest.mark.program("git", "cc")]

COMMITS = [release.commit for release in read_releases()]  # the newest is last
# Up to 0.4, pykbroker did not use regex, so a project could pin any release of it.
OLD_REGEX = "2023.12.25"


def oldest_packages(commit: str) -> list[str]:
    """Returns the release's dependencies at their lowest versions, and a project's own pin of regex."""
    dependencies = tree.read_project(ROOT, commit)["dependencies"]
    lowest = [dependency.replace(">=", "==") for dependency in dependencies if ";" not in dependency]
    return lowest if any(pin.startswith("regex=") for pin in lowest) else [*lowest, f"regex=={OLD_REGEX}"]


def build_release(commit: str, folder: Path) -> Path:
    """Builds the wheel that a default install of the release gets. From 0.5.0 on, it has compiled modules."""
    tree.extract(ROOT, commit, folder)
    variables = environment.child_variables(root=folder) | {build_hook.VARIABLE: "records"}
    command = environment.at_low_priority(sys.executable, "-m", "hatchling", "build", "--target", "wheel")
    subprocess.run(command, cwd=folder, env=variables, check=True)
    (wheel,) = (folder / "dist").iterdir()
    assert wheel.name.endswith("-none-any.whl") != (folder / "tools" / "build_hook.py").exists()
    return wheel


@pytest.mark.skipif(
    not environment.is_oldest_python(),
    reason=f"the lowest versions of the dependencies have wheels only for Python {environment.OLDEST_PYTHON}",
)
@pytest.mark.parametrize("commit", [*(pytest.param(old, marks=pytest.mark.full) for old in COMMITS[:-1]), COMMITS[-1]])
def test_an_upgrade_leaves_no_old_file_and_serves_a_record(
    commit: str, pure_wheel: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The new wheel is plain Python, because a compiled module that is left over would shadow its source."""
    if reason := tree.why_unavailable(ROOT, commit):
        pytest.skip(reason)
    pins = oldest_packages(commit)
    monkeypatch.setenv("CFLAGS", "-O0 -g0")  # regex has no wheel in its lowest version, and the quickest build suffices
    install(tmp_path, build_release(commit, tmp_path / "release"), *pins)
    # This also leaves bytecode behind, which pip has not installed.
    variables = environment.child_variables(root=tmp_path)
    subprocess.run([tmp_path / "venv" / PROGRAMS / "pykbroker", "--version"], env=variables, check=True)

    # An offline upgrade has only the packages of the last release.
    options = ["--no-deps"] if commit == COMMITS[-1] else []
    install(tmp_path, *options, pure_wheel, *(pin for pin in pins if pin.startswith("regex=")))
    pip(tmp_path, "check")
    packages = site_packages(tmp_path)
    assert len(list(metadata.distributions(name="pykbroker", path=[str(packages)]))) == 1
    files = [path for path in packages.glob("pykbroker/**/*") if path.is_file()]
    with zipfile.ZipFile(pure_wheel) as wheel:
        expected = {name for name in wheel.namelist() if name.startswith("pykbroker/")}
    assert {path.relative_to(packages).as_posix() for path in files} == expected
    assert_serves_a_record(tmp_path, "plain")
