from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.memory_replicas import MemoryBroker
from tests.support.requests.asker import MemoryAsker


@pytest.fixture
def stand(tmp_path: Path) -> Iterator[MemoryBroker]:
    stand = MemoryBroker(tmp_path)
    yield stand
    stand.close()


@pytest.fixture
def asker(stand: MemoryBroker) -> MemoryAsker:
    return MemoryAsker(stand)
