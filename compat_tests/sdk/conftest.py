from pathlib import Path

import pytest

from compat_tests.sdk.project import Project


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return Project(tmp_path)
