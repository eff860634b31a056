"""The Avro schemas that a schema registry keeps in the topic _schemas. The registry itself is never asked."""

import json
from functools import partial
from typing import NamedTuple

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.records.found import FoundRecord
from pykbroker.pending import in_thread
from pykbroker.web.api.records.search import NoSuchTopic, Search, step

_ROOM = 32_000_000  # bytes of records that are remembered
_STEPS = 40  # for one question; the next one reads on
Version = tuple[str, int]  # with its subject


class _Schema(NamedTuple):
    text: str
    references: list[Version]


class Registry:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._reading = trio.Lock()
        self._start_over("")

    def _start_over(self, topic_id: str) -> None:
        self._topic_id, self._room = topic_id, _ROOM
        self._read: dict[int, int] = {}
        self._schemas: dict[int | Version, _Schema] = {}

    async def schemas(self, ids: set[int]) -> dict[int, tuple[str, ...]]:
        """Each known schema, after those that it refers to."""
        async with self._reading:
            try:
                await self._catch_up()
            except NoSuchTopic:
                self._start_over("")
            return {one: tuple(dict.fromkeys(self._texts(one, set()))) for one in ids if one in self._schemas}

    async def _catch_up(self) -> None:
        for _ in range(_STEPS):
            found = await step(self._cluster, Search("_schemas", low=self._read, oldest_first=True, limit=500))
            if found.topic_id != self._topic_id:
                self._start_over(found.topic_id)
                continue
            await in_thread(partial(self._learn, found.records))
            self._read |= found.high
            if not found.left:
                return

    def _learn(self, records: list[FoundRecord]) -> None:
        for value in (one.value for one in records if one.value and one.value.size <= self._room):
            try:
                told = json.loads(value.data)
                references = [(str(one["subject"]), int(one["version"])) for one in told.get("references") or ()]
                schema = _Schema(str(told["schema"]), references)
                number, version = int(told["id"]), (str(told["subject"]), int(told["version"]))
            except (ValueError, KeyError, TypeError, AttributeError, RecursionError, OverflowError):
                continue  # the topic also holds the registry's settings and deletions
            if told.get("schemaType") in (None, "AVRO"):
                self._schemas[number] = self._schemas[version] = schema
                self._room -= value.size

    def _texts(self, name: int | Version, seen: set[int | Version]) -> list[str]:
        if name in seen or name not in self._schemas or len(seen) > 200:
            return []
        seen.add(name)
        schema = self._schemas[name]
        return [*(text for one in schema.references for text in self._texts(one, seen)), schema.text]
