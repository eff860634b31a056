"""An application generates a new group.id on every run, and so reads its topic from the beginning each time.

The rule needs a custom client.id that uses three random group ids within 10 minutes.
"""

import re

from pykbroker.ids import Uuid
from pykbroker.text import words
from pykbroker.workbench.diagnostics.positions import EARLIEST, Fetched, PositionRule
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Peer
from pykbroker.workbench.diagnostics.rule import Finding, Findings
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View

_WINDOW = 600.0  # seconds
_MIN_GROUPS = 3
_MAX_GROUPS = 50
_MAX_NAME_LENGTH = 255
_RANDOM = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{6,}|\d{4,}", re.IGNORECASE)
_THROWAWAY = re.compile(r"(?<![a-z])(py)?test|Test|console|kcat|kafkacat|pykbroker")
# Matches the default client.ids of libraries. Such an id does not show that two runs belong to the same program.
_DEFAULT_CLIENT = re.compile(r"|rdkafka|sarama|kgo|kafkajs|ruby-kafka|(kafka-python|aiokafka|faststream)-.*")


class ChangingGroupId(PositionRule):
    def __init__(self) -> None:
        super().__init__()
        self._runs: Recent[tuple[str, str, str, Uuid], Recent[str, tuple[Peer, float]]] = Recent(100)

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        if start.reset != EARLIEST or fetched.offset != start.offset or not fetched.has_records:
            return
        client, host, topic = start.peer.client, start.peer.host, start.partition.topic
        stem, random_parts = _RANDOM.subn("*", start.group[:_MAX_NAME_LENGTH])
        if not random_parts or _DEFAULT_CLIENT.fullmatch(client) or _THROWAWAY.search(f"{client} {stem}"):
            return
        key = client, host, stem, start.topic_id
        runs = self._runs[key] = self._runs.get(key) or Recent(_MAX_GROUPS)
        if start.group in runs:
            return
        # Count only finished runs: concurrent instances use a group each on purpose, so that each gets all records.
        # A run is handled late if another broker coordinates its group, so the other run may be the later one.
        groups = 1 + sum(
            view.now - at <= _WINDOW
            and not (self.is_connected(peer, view.now) if at <= view.now else self.is_connected(start.peer, at))
            for peer, at in runs.values()
        )
        runs[start.group] = start.peer, view.now
        if groups >= _MIN_GROUPS:
            text = (
                f"{words.client(client, host)} came with {words.count(groups, 'new group.id')} within "
                f"{words.duration(_WINDOW)} and got {words.name(topic)} from the start each time. "
                "Give it a fixed group.id, so that it continues where it stopped. "
                "But keep the new ids if it rebuilds a table from all records at each start."
            )
            yield Finding((client, host, stem), text, "info", start.group, topic, client, lasts=_WINDOW)
