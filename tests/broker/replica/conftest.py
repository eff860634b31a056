from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.memory_replicas import MemoryBroker


@pytest.fixture
def stand(tmp_path: Path) -> Iterator[MemoryBroker]:
    stand = MemoryBroker(tmp_path)
    yield stand
    stand.close()
