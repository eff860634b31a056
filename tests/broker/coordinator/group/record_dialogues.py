"""Records the responses of a running Kafka broker.

Usage: python -m tests.broker.coordinator.group.record_dialogues HOST:PORT [DIALOGUE...]
"""

import gzip
import json
import sys
import time

import trio

import tests.broker.coordinator.group.consumer.dialogues
import tests.broker.coordinator.group.streams.dialogues  # noqa: F401 - makes more of them
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.broker.coordinator.group.dialogues import DIALOGUES, TOPICS
from tests.broker.coordinator.group.recorded import DIALOGUE_MODULES, answers_file, names_in, read_answers
from tests.broker.coordinator.group.speakers import RemoteSpeaker

SETTLE = 0.15


async def record(host: str, port: int, names: list[str]) -> dict[str, object]:
    admin = RemoteSpeaker(host, port, "", {}, SETTLE)
    topics = [CreatableTopic(name=name, num_partitions=count, replication_factor=1) for name, count in TOPICS.items()]
    await admin.call("admin", CreateTopicsRequest(topics=topics, timeout_ms=10_000), 7)
    rows = await admin.call("admin", MetadataRequest(topics=[MetadataRequestTopic(name=name) for name in TOPICS]), 12)
    topic_ids = {row.name: row.topic_id for row in rows.topics}
    # The first FindCoordinator request creates the offsets topic.
    while (await admin.call("admin", FindCoordinatorRequest(key="g"), 3)).error_code:  # noqa: ASYNC110 - a broker away
        await trio.sleep(1)
    await trio.sleep(1)
    recorded: dict[str, object] = {}
    for name in names:
        speaker = RemoteSpeaker(host, port, f"{name}-{time.time_ns():x}", topic_ids, SETTLE)
        await DIALOGUES[name](speaker)
        await speaker.aclose()
        recorded[name] = speaker.lines
        print(name, len(speaker.lines), file=sys.stderr)
    await admin.aclose()
    return recorded


def main() -> None:
    host, _, port = sys.argv[1].partition(":")
    responses = trio.run(record, host, int(port), sys.argv[2:] or list(DIALOGUES))
    for module in DIALOGUE_MODULES:
        known, names = read_answers(module), names_in(module)
        if not responses.keys().isdisjoint(names):
            lines = {name: responses.get(name) or known[name] for name in names}
            answers_file(module).write_bytes(gzip.compress(json.dumps(lines, indent=0).encode(), mtime=0))


if __name__ == "__main__":
    main()
