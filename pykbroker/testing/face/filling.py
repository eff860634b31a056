"""Fills a topic from a file of CSV or JSON."""

from os import PathLike
from pathlib import Path

from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.inside import writer
from pykbroker.testing.link import Face
from pykbroker.testing.tables import read_table


class Filling(Face):
    def fill(self, topic: str, file: str | PathLike[str], key: str | None = None) -> int:
        """Writes a record for each row of a file of JSON lines or CSV, and returns their number.

        `key`: the field that is the key. Raises OSError, KafkaError; ValueError before anything is written."""
        return self._call(writer.fill, topic, read_table(Path(file), key))


class AsyncFilling(AsyncFace):
    fill = awaitable(Filling.fill)
