"""The builds that several files share. One worker runs the whole folder, so each is built once."""

from pathlib import Path

import pytest

from tools import dist


@pytest.fixture(scope="session")
def sdist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return dist.build_sdist(tmp_path_factory.mktemp("dist"))


@pytest.fixture(scope="session")
def pure_wheel(sdist: Path) -> Path:
    return dist.build_pure_wheel(sdist, sdist.parent)
