"""A partition has no leader, because a replica has returned empty and a missing one may have the records."""

from collections.abc import Iterator

from pykbroker.broker.metadata.empty_replicas import awaited_replicas, empty_replicas, possible_holders
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_TIME_TO_ELECT = 5.0  # seconds


class EmptyReplica(Rule):
    def __init__(self) -> None:
        self._image: MetadataImage | None = None
        self._findings: list[Finding] = []

    def sweep(self, view: View) -> Findings:
        image = view.broker.image
        if image is not self._image:
            self._image, self._findings = image, list(_findings(image)) if len(image.brokers) > 1 else []
        return self._findings


def _findings(image: MetadataImage) -> Iterator[Finding]:
    waiting: dict[tuple[str, str], list[str]] = {}
    for topic, _, partition in image.topics.partitions():
        if partition.leader != NO_LEADER or not (replicas := empty_replicas(partition)):
            continue
        if holders := awaited_replicas(image, partition) or possible_holders(image, partition):
            waiting.setdefault((_brokers(replicas, " and "), _brokers(holders, " or ")), []).append(topic.name)
    for (empty, awaited), topics in waiting.items():
        text = (
            f"No leader is elected for {words.count(len(topics), 'partition')} of {words.names(topics)}, because "
            f"{empty} returned without its data, and {awaited} may still have the records. If the missing "
            f"data directory still exists, restart {empty} with it. Otherwise start {awaited}. "
            "If that data is gone too, start the broker with an empty directory."
        )
        yield Finding((empty, awaited), text, "error", after=_TIME_TO_ELECT, ends_cured=True)


def _brokers(numbers: list[int], separator: str) -> str:
    return separator.join(f"broker {number}" for number in sorted(numbers))
