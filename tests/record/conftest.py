import pytest


@pytest.fixture
def frame():
    """Returns the frame module of the package lz4, which is independent of the broker's LZ4."""
    return pytest.importorskip("lz4.frame", reason="lz4 has no wheel for this Python")
