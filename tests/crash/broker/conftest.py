from pathlib import Path

import pytest

from tests.crash.broker.disk import Disk


@pytest.fixture
def disk(tmp_path: Path) -> Disk:
    (tmp_path / "first").mkdir()
    return Disk(tmp_path / "first")
