"""A pytest plugin that gives the kit's waits as long as `eventually`, because their timeout only detects a hang."""

from collections.abc import Iterator

import pytest

from tests.support.waiting import TIMEOUT_SECONDS


@pytest.fixture(autouse=True, scope="session")
def _kit_timeout() -> Iterator[None]:
    """Does not reach a kit in another process."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("pykbroker.workbench.admin.timing.timeouts.DEFAULT_TIMEOUT", TIMEOUT_SECONDS)
        yield
