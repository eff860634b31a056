import os
import subprocess
import sys

import pytest

from pykbroker import __version__
from tools.environment import ROOT
from tools.publish import ReleaseError, versions

WITH_ADDRESS = '[project.urls]\nRepository = "https://example.com/owner/name"'


@pytest.mark.parametrize("tag", ["1.2.3", "v1.2", "v1.2.30", "v1.2.3-rc1", "V1.2.3"])
def test_another_tag_is_rejected(tag):
    with pytest.raises(ReleaseError, match=r"does not match the version 1\.2\.3"):
        versions.check_tag(tag, "1.2.3")


def test_a_version_with_a_suffix_is_rejected():
    with pytest.raises(ReleaseError, match="Use three numbers"):
        versions.check_tag("v1.2.3rc1", "1.2.3rc1")


@pytest.mark.parametrize("line", ["", 'Repository = "URL"', 'Repository = "git@example.com:owner/name"'])
def test_the_address_must_be_a_web_address(line):
    with pytest.raises(ReleaseError, match="lacks the repository's address"):
        versions.check_address(f"[project.urls]\n{line}")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tag", "pyproject", "problem"),
    [
        (f"v{__version__}", WITH_ADDRESS, b""),
        (f"v{__version__}", "[project]", b"lacks the repository's address"),
        ("v0.0.1", WITH_ADDRESS, b"does not match"),
    ],
)
def test_the_command_checks_a_tag_without_any_installed_package(tag, pyproject, problem, tmp_path):
    (tmp_path / "pyproject.toml").write_text(pyproject, "utf-8")
    command = (sys.executable, "-S", "-m", "tools.publish", "check-tag", tag)
    result = subprocess.run(command, cwd=tmp_path, env=os.environ | {"PYTHONPATH": str(ROOT)}, capture_output=True)
    assert result.returncode == (1 if problem else 0)
    assert problem in result.stderr


@pytest.mark.parametrize(
    ("tags", "expected"), [([], True), (["v0.9.0", "v0.10.0", "nightly"], True), (["v0.9.0", "v0.10.1"], False)]
)
def test_only_the_highest_version_is_the_latest(tags, expected):
    assert versions.is_latest("0.10.0", tags) == expected
