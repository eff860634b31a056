"""The wheel, the sdist and the image carry the packages for Java, Go and Node, without their build output."""

import shutil
import tarfile
import tomllib
import zipfile
from pathlib import Path

import pytest
from hatchling.builders.sdist import SdistBuilder
from hatchling.builders.wheel import WheelBuilder

from compat_tests.install.installing import TIMEOUT_SECONDS
from tools.environment import ROOT, SETTINGS
from tools.image.trial import build as image

pytestmark = [pytest.mark.slow, pytest.mark.own_broker, pytest.mark.timeout(TIMEOUT_SECONDS)]

SDK = "pykbroker/sdk/"
SOURCES = {
    "go/go.mod",
    "go/kit.go",
    "java/pom.xml",
    "java/src/main/java/pykbroker/junit/Kit.java",
    "java/src/main/resources/META-INF/spring.factories",
    "node/lib/kit.js",
    "node/package.json",
}
BUILD_OUTPUT = {"java/target/classes/Kit.class", "node/node_modules/a/index.js", "node/package-lock.json", "node/a.tgz"}


def in_sdk(names: list[str]) -> set[str]:
    return {name.partition(SDK)[2] for name in names if SDK in name}


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """Returns a small clone in which Maven and npm have run. Like the image's build, it has no .gitignore."""
    for name in SOURCES | BUILD_OUTPUT:
        (tmp_path / SDK / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / SDK / name).touch()
    (tmp_path / "tools").mkdir()
    for name in ("pyproject.toml", "README.md", "LICENSE", "NOTICE", "pykbroker/__init__.py", "tools/build_hook.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    return tmp_path


@pytest.mark.full
def test_the_sdist_and_the_wheel_have_the_packages(sdist: Path, pure_wheel: Path) -> None:
    with tarfile.open(sdist) as source, zipfile.ZipFile(pure_wheel) as wheel:
        assert in_sdk(source.getnames()) == in_sdk(wheel.namelist()) >= SOURCES


@pytest.mark.parametrize("builder", [SdistBuilder, WheelBuilder])
def test_build_output_is_left_out(clone: Path, builder: type[SdistBuilder | WheelBuilder]) -> None:
    assert in_sdk([file.distribution_path for file in builder(str(clone)).recurse_included_files()]) == SOURCES


def test_the_image_and_its_digest_have_only_the_sources(clone: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def name_after_changing(file: str) -> str:
        (clone / SDK / file).write_bytes(b"changed")
        with image.context() as (folder, name):
            assert in_sdk([path.as_posix() for path in folder.rglob("*") if path.is_file()]) == SOURCES
            return name

    monkeypatch.setattr(image, "ROOT", clone)
    assert name_after_changing("go/kit.go") == name_after_changing("node/a.tgz") != name_after_changing("go/go.mod")


def test_uv_builds_again_if_any_installed_file_changes(pure_wheel: Path) -> None:
    keys = tomllib.loads(SETTINGS.read_text("utf-8"))["tool"]["uv"]["cache-keys"]
    watched = {path for key in keys if "file" in key for path in ROOT.glob(key["file"])}
    with zipfile.ZipFile(pure_wheel) as archive:
        names = [name for name in archive.namelist() if name.startswith("pykbroker/")]
    assert [name for name in names if ROOT / name not in watched] == ["pykbroker/py.typed"]  # which is always empty
