"""The files that `tools/dev.py dist` builds, and an install from a git URL, work outside the checkout.

The tests are in one file so that one worker runs them all and the compiled wheel is built once.
"""

import os
import re
import shutil
import subprocess
import sys
import tarfile
import venv
import zipfile
from email import message_from_bytes
from pathlib import Path

import pytest
from packaging.utils import parse_wheel_filename

from compat_tests.install.unit_tests import run_pytest
from pykbroker import __version__
from tools import build_hook, dist, environment
from tools.environment import PROGRAMS, ROOT

pytestmark = [pytest.mark.slow, pytest.mark.own_broker, pytest.mark.timeout(900)]

# mypyc enforces declared types at run time, so the tests of these modules can fail only when they are compiled.
TESTS_OF_RECORD_MODULES = (
    "tests/handlers/broker/test_produce_in_turns.py",
    "tests/log/records",
    "tests/log/test_validator.py",
    "tests/record/test_damage.py",
    "tests/record/test_golden_batches.py",
    "tests/replica/test_golden_produce.py",
)
TESTS_OF_REQUEST_MODULES = (
    "tests/dispatch/test_dispatcher.py",
    "tests/dispatch/test_sasl_session.py",
    "tests/handlers/broker/test_fetch.py",
    "tests/handlers/broker/test_produce.py",
    "tests/handlers/broker/test_produce_transactions.py",
    "tests/handlers/broker/test_produce_waiting.py",
    "tests/log/test_follower_append.py",
    "tests/log/test_recovery.py",
    "tests/log/test_retention.py",
    "tests/log/test_segment.py",
    "tests/log/test_tail_positions.py",
    "tests/log/test_time_search.py",
    "tests/log/test_unified_log.py",
    "tests/network/test_buffer_pool.py",
    "tests/network/test_connection.py",
    "tests/network/test_receive_buffer.py",
    "tests/network/test_response_writer.py",
    "tests/network/test_turn_loop.py",
    "tests/protocol/test_fast_produce.py",
    "tests/record/test_batch.py",
    "tests/replica/test_isr.py",
    "tests/replica/test_partition.py",
    "tests/replica/test_produce_checks.py",
)


@pytest.fixture(scope="session")
def release_python() -> Path:
    return dist.install_release_tools()


@pytest.fixture(scope="session")
def sdist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return dist.build_sdist(tmp_path_factory.mktemp("dist"))


@pytest.fixture(scope="session")
def pure_wheel(sdist: Path) -> Path:
    return dist.build_pure_wheel(sdist, sdist.parent)


@pytest.fixture(scope="session")
def compiled_wheel(sdist: Path, release_python: Path) -> Path:
    return dist.build_compiled_wheel(sdist, sdist.parent, release_python)


def install(source: str | Path, folder: Path) -> Path:
    """Installs `source` in a new virtual environment, with the pinned dependencies. Returns the command's path."""
    venv.create(folder, symlinks=os.name != "nt")
    options = ("--quiet", "--no-compile", "--constraint", environment.PINS)
    subprocess.run([sys.executable, "-m", "pip", "--python", folder, "install", *options, source], check=True)
    return folder / PROGRAMS / "pykbroker"


def assert_serves_a_record(source: str | Path, folder: Path, build: str) -> None:
    """Installs `source`, then writes and reads a record. Uses LZ4, because only this environment lacks lz4."""
    command = install(source, folder / "venv")
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    variables.pop("PYTHONDONTWRITEBYTECODE", None)

    def output(*arguments: str | Path, stdin: str = "") -> str:
        return subprocess.check_output(arguments, cwd=folder, env=variables, input=stdin, text=True)

    assert output(command, "--version") == f"pykbroker {__version__}\n"
    program = "from pykbroker.testing import *; import pykbroker; print(pykbroker.__file__)"
    assert Path(output(command.with_name("python"), "-c", program).strip()).is_relative_to(folder)
    ports = ("--port", "0", "--http-port", "off")
    serve = (command, "serve", "--host", "127.0.0.1", *ports, "--data-dir", folder / "data")
    with (
        (folder / "log").open("wb") as log,
        subprocess.Popen(serve, cwd=folder, env=variables, stdout=subprocess.PIPE, stderr=log, text=True) as broker,
    ):
        try:
            assert broker.stdout is not None
            ready, _, address = broker.stdout.readline().strip().partition(": ")
            assert ready == "pykbroker ready"
            record = "hello" * 1000 + "\n"
            output(command, "produce", "greetings", "-z", "lz4", "-b", address, stdin=record)
            assert output(command, "consume", "greetings", "-e", "-b", address) == record
        finally:
            broker.terminate()
    assert f'build "{build}"' in (folder / "log").read_text(encoding="utf-8")
    (segment,) = (folder / "data" / "greetings-0").glob("*.log")
    assert b"\x04\x22\x4d\x18" in segment.read_bytes()  # the start of an LZ4 frame


def assert_passes_compiled(tests: tuple[str, ...], root: Path, build: str) -> None:
    """Runs unit tests against the package in `root`, and checks that they used the compiled modules of `build`."""
    for name in ("tests", "tools", "protocol_specs"):
        shutil.copytree(ROOT / name, root / name, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(environment.SETTINGS, root)
    files = run_pytest(tests, root=root, modules=build_hook.modules(build))
    assert [file for file in files if not (file.suffix in (".so", ".pyd") and file.is_relative_to(root))] == []


@pytest.mark.parametrize(
    "name", ["sdist", "pure_wheel", pytest.param("compiled_wheel", marks=pytest.mark.program("cc"))]
)
def test_a_file_passes_twine_check_and_serves_a_record(
    name: str, release_python: Path, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(build_hook.VARIABLE, "none")
    file = request.getfixturevalue(name)
    dist.check(release_python, file)
    assert_serves_a_record(file, tmp_path, "all" if name == "compiled_wheel" else "plain")


@pytest.mark.program("git", "cc")
def test_a_default_install_from_a_git_url_compiles_the_record_modules(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Commits a copy of the working tree, so that uncommitted changes are tested and .gitignore applies."""
    repository = tmp_path / "repository"
    shutil.copytree(ROOT / "pykbroker", repository / "pykbroker", ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("pyproject.toml", "README.md", "LICENSE", "NOTICE", ".gitignore"):
        shutil.copy(ROOT / name, repository)
    # A busy machine must not cause the fallback to plain Python.
    hook = Path(build_hook.__file__).read_text(encoding="utf-8") + "DEFAULT_TIMEOUT_SECONDS = 800\n"
    (repository / "tools").mkdir()
    (repository / "tools" / "build_hook.py").write_text(hook, encoding="utf-8")
    monkeypatch.delenv(build_hook.VARIABLE, raising=False)
    variables = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
    variables["GIT_CONFIG_GLOBAL"] = os.devnull
    git = ("git", "-c", "user.name=Test", "-c", "user.email=test@example.com")
    for arguments in (("init", "-q"), ("add", "."), ("commit", "-q", "-m", "Test")):
        subprocess.run([*git, *arguments], cwd=repository, env=variables, check=True)
    assert_serves_a_record(f"git+{repository.as_uri()}", tmp_path / "with space", "records")
    (package,) = (tmp_path / "with space").glob("venv/[Ll]ib/**/site-packages/pykbroker")
    shutil.copytree(package, tmp_path / "tree" / "pykbroker")
    assert_passes_compiled(TESTS_OF_RECORD_MODULES, tmp_path / "tree", "records")


@pytest.mark.java
def test_the_jar_has_the_annotation(tmp_path: Path) -> None:
    jar = dist.build_jar(tmp_path)
    assert jar.name == f"pykbroker-junit-{__version__}.jar"
    with zipfile.ZipFile(jar) as archive:
        assert "pykbroker/junit/Pykbroker.class" in archive.namelist()


@pytest.mark.node
def test_the_npm_tarball_has_the_types_and_no_tests(tmp_path: Path) -> None:
    tarball = dist.build_npm_tarball(tmp_path)
    assert tarball.name == f"pykbroker-{__version__}.tgz"
    with tarfile.open(tarball) as archive:
        names = archive.getnames()
    assert any(name.endswith(".d.ts") for name in names)
    assert not any("/test/" in name or "node_modules" in name for name in names)


def test_the_wheel_has_no_packages_of_other_languages(pure_wheel: Path) -> None:
    with zipfile.ZipFile(pure_wheel) as archive:
        assert [name for name in archive.namelist() if name.startswith("pykbroker/sdk/")] == []


def test_the_description_has_no_relative_links(pure_wheel: Path) -> None:
    assert pure_wheel.name == f"pykbroker-{__version__}-py3-none-any.whl"
    with zipfile.ZipFile(pure_wheel) as archive:
        metadata = archive.read(f"pykbroker-{__version__}.dist-info/METADATA")
    description = str(message_from_bytes(metadata).get_payload())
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
def test_the_compiled_wheel_has_tags_that_pypi_accepts(compiled_wheel: Path) -> None:
    for tag in parse_wheel_filename(compiled_wheel.name)[3]:
        assert tag.platform.startswith(("manylinux", "musllinux", "macosx_", "win"))


@pytest.mark.program("cc")
def test_the_compiled_modules_pass_their_unit_tests(compiled_wheel: Path, tmp_path: Path) -> None:
    with zipfile.ZipFile(compiled_wheel) as archive:
        archive.extractall(tmp_path)
    assert_passes_compiled(TESTS_OF_RECORD_MODULES + TESTS_OF_REQUEST_MODULES, tmp_path, "all")
