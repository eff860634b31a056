"""The files that `tools/dev.py dist` builds, and an install from a git URL, work outside the checkout."""

import os
import re
import select
import shutil
import socket
import subprocess
import sys
import tomllib
import zipfile
from email import message_from_bytes
from pathlib import Path

import pytest
from packaging.utils import parse_wheel_filename

from compat_tests.install.installing import PINNED, TIMEOUT_SECONDS, assert_serves_a_record, install
from compat_tests.install.unit_tests import run_pytest
from pykbroker import __version__
from tools import build_hook, dist, environment
from tools.environment import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.own_broker, pytest.mark.timeout(TIMEOUT_SECONDS)]

TESTS_OF_RECORD_MODULES = (
    "tests/broker/handlers/broker/test_produce_in_turns.py",
    "tests/broker/log/records",
    "tests/broker/log/test_validator.py",
    "tests/record/test_damage.py",
    "tests/record/test_golden_batches.py",
    "tests/broker/replica/test_golden_produce.py",
)


@pytest.mark.full
@pytest.mark.parametrize(
    ("name", "build"),
    [
        ("pure_wheel", "plain"),
        pytest.param("stable_wheel", "records", marks=pytest.mark.program("cc")),
    ],
)
def test_a_wheel_passes_twine_check_and_serves_a_record(
    name: str, build: str, release_python: Path, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    file = request.getfixturevalue(name)
    dist.check(release_python, file)
    install(tmp_path, *PINNED, file)
    assert_serves_a_record(tmp_path, build)


@pytest.mark.full
@pytest.mark.program("cc")
def test_the_sdist_passes_twine_check_and_compiles_without_an_index(
    sdist: Path, release_python: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The folder has only what pyproject.toml declares."""
    dist.check(release_python, sdist)
    wheels = tmp_path / "wheels"
    build_requirements = tomllib.loads(environment.SETTINGS.read_text("utf-8"))["build-system"]["requires"]
    download = (sys.executable, "-m", "pip", "download", "--quiet", "--dest", wheels, *PINNED)
    subprocess.run([*download, *environment.dependencies(), *build_requirements], check=True)
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV"))] + [build_hook.VARIABLE]:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    with socket.create_server(("127.0.0.1", 0)) as index:
        monkeypatch.setenv("PIP_INDEX_URL", f"http://127.0.0.1:{index.getsockname()[1]}/simple")
        install(tmp_path, "--no-index", "--no-cache-dir", "--find-links", wheels, sdist)
        assert select.select([index], [], [], 0)[0] == [], "the build has connected to the index"
    assert_serves_a_record(tmp_path, "records")


@pytest.mark.full
@pytest.mark.program("git", "cc")
def test_a_default_install_from_a_git_url_compiles_the_record_modules(
    git_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv(build_hook.VARIABLE, raising=False)
    folder = tmp_path / "with space"
    install(folder, *PINNED, git_url)
    assert_serves_a_record(folder, "records")


@pytest.fixture
def description(pure_wheel: Path) -> str:
    assert pure_wheel.name == f"pykbroker-{__version__}-py3-none-any.whl"
    with zipfile.ZipFile(pure_wheel) as archive:
        metadata = archive.read(f"pykbroker-{__version__}.dist-info/METADATA")
    return str(message_from_bytes(metadata).get_payload())


def test_the_description_installs_by_name(description: str) -> None:
    assert description.count("pip install 'pykbroker[sql]' ") == 1
    before_publication = r"(?:a|the)[ _]clone|this repository|install '?\.|dev\.py|pypi|not (?:yet )?published|<!--"
    assert re.findall(before_publication, " ".join(description.lower().split())) == []


def test_the_description_needs_no_compiler_and_no_picture(description: str) -> None:
    assert "compiler" not in description
    assert "compiled wheels" in description
    assert re.findall(r".*:\n\n(?!```|\||- )", description) == []  # a colon announces a block, a table or a list


def test_the_description_has_no_relative_links(description: str) -> None:
    assert description.startswith("# pykbroker\n")
    assert "`pykbroker help speed`" in description
    assert re.findall(r"\]\((?!https?:).*?\)", description) == []


def test_the_wheel_installs_nothing_outside_its_own_folders(pure_wheel: Path) -> None:
    with zipfile.ZipFile(pure_wheel) as archive:
        names = {name.partition("/")[0] for name in archive.namelist()}
    assert names == {"pykbroker", f"pykbroker-{__version__}.dist-info"}


def test_the_check_rejects_a_wheel_without_a_description(
    pure_wheel: Path, release_python: Path, tmp_path: Path
) -> None:
    damaged = tmp_path / pure_wheel.name
    with zipfile.ZipFile(damaged, "w") as archive:
        metadata = f"Metadata-Version: 2.1\nName: pykbroker\nVersion: {__version__}\n"
        archive.writestr(f"pykbroker-{__version__}.dist-info/METADATA", metadata)
    with pytest.raises(dist.BuildError, match="twine check failed"):
        dist.check(release_python, damaged)


@pytest.mark.program("cc")
def test_the_compiled_wheel_has_tags_that_pypi_accepts(stable_wheel: Path) -> None:
    assert "-cp314-abi3-" in stable_wheel.name
    for tag in parse_wheel_filename(stable_wheel.name)[3]:
        assert tag.platform.startswith(("manylinux", "musllinux", "macosx_", "win"))


@pytest.mark.full
@pytest.mark.program("cc")
def test_the_compiled_module_passes_its_unit_tests(stable_wheel: Path, tmp_path: Path) -> None:
    with zipfile.ZipFile(stable_wheel) as archive:
        archive.extractall(tmp_path)
    for name in ("tests", "tools", "protocol_specs"):
        shutil.copytree(ROOT / name, tmp_path / name, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(environment.SETTINGS, tmp_path)
    (library,) = run_pytest(TESTS_OF_RECORD_MODULES, root=tmp_path, modules=[build_hook.MODULE])
    assert library.is_relative_to(tmp_path)
