"""No supported platform needs a compiler: every dependency has a wheel on the package index today."""

import subprocess
import sys
from pathlib import Path

import pytest
from packaging.specifiers import SpecifierSet

from compat_tests.install.wheels import PLATFORMS, PYTHONS, Target
from tools import environment

pytestmark = [pytest.mark.live_index, pytest.mark.own_broker, pytest.mark.timeout(600)]

DEPENDENCIES = environment.dependencies()
PINS = [line for line in environment.PINS.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
LAPTOPS = [platform for platform in PLATFORMS if not platform.startswith("musl")]


def without_wheel(target: Target, allowed: dict[str, SpecifierSet]) -> list[str]:
    choices = {name: target.choose(name, versions) for name, versions in allowed.items()}
    return [f"{name} {version}" for name, (version, has_wheel) in choices.items() if not has_wheel]


@pytest.mark.parametrize("python", PYTHONS)
@pytest.mark.parametrize("platform", PLATFORMS)
def test_the_release_that_pip_chooses_has_a_wheel(platform: str, python: str) -> None:
    """To fix a failure, exclude that release for that platform with a marker in pyproject.toml."""
    target = Target(platform, python)
    assert without_wheel(target, target.with_dependencies(DEPENDENCIES)) == []


@pytest.mark.parametrize(
    ("platform", "python", "requirement", "missing"),
    [
        ("musl-x86_64", "3.14", "lz4<=4.4.5", "lz4 4.4.5"),
        ("macos-intel", "3.14", "cryptography<=51.0.1", "cryptography 51.0.1"),
    ],
)
def test_a_missing_wheel_is_detected(platform: str, python: str, requirement: str, missing: str) -> None:
    target = Target(platform, python)
    assert without_wheel(target, {each.name: each.specifier for each in target.select([requirement])}) == [missing]


@pytest.mark.parametrize(
    ("platform", "python"), [("musl-aarch64", "3.15"), ("macos-intel", "3.14"), ("windows", "3.15")]
)
def test_pip_downloads_these_releases_as_wheels(platform: str, python: str, tmp_path: Path) -> None:
    """Confirms the prediction with pip, which also resolves the dependencies that these releases declare."""
    target = Target(platform, python)
    allowed = target.with_dependencies(DEPENDENCIES)
    releases = [f"{name}=={target.choose(name, versions)[0]}" for name, versions in allowed.items()]
    options = ["--only-binary", ":all:", "--python-version", python, "--dest", str(tmp_path)]
    options += [f"--platform={tag}" for tag in target.platform.tags]
    subprocess.run([sys.executable, "-m", "pip", "download", "--quiet", *options, *releases], check=True)
    assert len(list(tmp_path.glob("*.whl"))) >= len(releases)


@pytest.mark.parametrize("python", PYTHONS)
@pytest.mark.parametrize("platform", LAPTOPS)
def test_the_test_environment_has_wheels(platform: str, python: str) -> None:
    target = Target(platform, python)
    missing = without_wheel(target, {pin.name: pin.specifier for pin in target.select(PINS)})
    assert missing == []
