"""Reuses the golden directory fixtures of tests/broker/log/inspection."""

from tests.broker.log.inspection.conftest import clean, torn, unpacked

__all__ = ["clean", "torn", "unpacked"]
