"""Three puzzles in which a consumer receives nothing. plant() shows the symptom; mend() explains and fixes it."""

import time
from collections.abc import Callable
from contextlib import closing
from typing import NamedTuple

from pykbroker.cli.client import group_facts, topic_changes, topic_facts
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.text import words
from pykbroker.workbench.client import admin, offsets
from pykbroker.workbench.client.producer import Producer
from pykbroker.workbench.demo import shop
from pykbroker.workbench.demo.cluster import DemoError
from pykbroker.workbench.demo.programs import Seller, Service
from pykbroker.workbench.demo.stage import Stage
from pykbroker.workbench.demo.tour import Answer

_DAY_MS = 86_400_000
_RECORDS = len(shop.CUSTOMERS)


class Puzzle(NamedTuple):
    group: str
    topic: str
    plant: Callable[[Stage, str, str], str]
    mend: Callable[[Stage, Service], Answer]


def plant(stage: Stage, number: int) -> Answer:
    group, topic, make, _ = PUZZLES[number]
    _clear(stage, topic)
    yield make(stage, group, topic)
    yield f"Why? In about 10 s a card turns red; click it: {stage.link('now')}"
    yield f"When you know, type `mend {number}`."


def mend(stage: Stage, number: int) -> Answer:
    service = stage.programs.get(PUZZLES[number].group)
    if not isinstance(service, Service) or all(service.by_member.values()):
        raise DemoError(f"There is nothing to fix yet. `puzzle {number}` sets up the problem.")
    yield from PUZZLES[number].mend(stage, service)
    ends = stage.offsets(service.topic)
    if not service.runs:
        service.start()
    stage.wait(f"{service.name} to read", lambda: all(service.by_member.values()) and not stage.lag(service, ends))
    got = " and ".join(
        f"{member} has got {words.count(total, 'record')}" for member, total in service.by_member.items()
    )
    yield f"Now {got}: {stage.link('group', service.name)}"


def _clear(stage: Stage, topic: str) -> None:
    """Stops the puzzle's programs and deletes its topic, which also deletes the group's offsets."""
    for program in [program for program in stage.programs.values() if program.topic == topic]:
        stage.programs.pop(program.name).stop()
    if topic_facts.find(stage.admin, [topic]):
        topic_changes.delete(stage.admin, topic)


def _write(stage: Stage, topic: str, age_ms: int = 0) -> None:
    at = round(time.time() * 1000) - age_ms
    records = [{"id": number, "customer": name} for number, name in enumerate(shop.CUSTOMERS, 1)]
    with shop.new_client(stage.servers, "website") as client, closing(Producer(client, topic)) as producer:
        for record in records:
            shop.send(producer, record, at)
        stage.wait(f"the records of {topic} to be confirmed", lambda: producer.settle(0))
        producer.flush()  # raises the error of a record that was rejected


def _set_to_first(stage: Stage, group: str, topic: str) -> None:
    stage.wait(
        f"the members of {group} to leave",
        lambda: not any(map(group_facts.is_active, group_facts.find(stage.admin, [group]).values())),
    )
    offsets.commit(stage.admin, group, {TopicPartition(topic, 0): 0})


def _plant_offset(stage: Stage, group: str, topic: str) -> str:
    stage.create_topic(topic)
    _write(stage, topic)
    stage.run(Service(stage.servers, group, topic, begin="latest"))
    return f"{_RECORDS} customers have signed up. The new service {group} should greet them, but gets nothing."


def _mend_offset(stage: Stage, service: Service) -> Answer:
    yield (
        "A group's offset is its bookmark. This group had none, and its program says to begin at the end then "
        "(auto.offset.reset=latest). Setting the offset to the start…"
    )
    service.stop()
    _set_to_first(stage, service.name, service.topic)


def _plant_idle(stage: Stage, group: str, topic: str) -> str:
    stage.create_topic(topic)
    service = stage.run(Service(stage.servers, group, topic, members=2))
    # Records sent before both members have joined could go to the member that ends up idle.
    stage.wait(f"both members of {group}", lambda: _has_settled(stage, service))
    stage.run(Seller(stage.servers, "kiosk", topic))
    stage.wait("the first pickup", lambda: service.total)
    idle = min(service.by_member, key=service.by_member.__getitem__)
    return f"The service {group} has two workers for the kiosk's orders, but {idle} gets nothing."


def _has_settled(stage: Stage, service: Service) -> bool:
    group = group_facts.find(stage.admin, [service.name]).get(service.name)
    return group is not None and len(group.members) == len(service.by_member) and group.state == "Stable"


def _mend_idle(stage: Stage, service: Service) -> Answer:
    yield (
        f"In a group each partition goes to one member, and {service.topic} had one partition for two members. "
        "Adding a second one…"
    )
    service.stop()
    if len(stage.partitions(service.topic)) < 2:
        admin.add_partitions(stage.admin, {service.topic: admin.NewPartitions(2)})
    topic_changes.when_ready(stage.admin, service.topic, 2)
    if not (kiosk := stage.programs["kiosk"]).runs:
        kiosk.start()


def _plant_retention(stage: Stage, group: str, topic: str) -> str:
    stage.create_topic(topic, settings={"retention.ms": str(2 * _DAY_MS)})
    _set_to_first(stage, group, topic)
    _write(stage, topic, age_ms=5 * _DAY_MS)
    stage.wait("the puzzle to be ready", lambda: sum(stage.offsets(topic, offsets.START).values()) == _RECORDS)
    stage.run(Service(stage.servers, group, topic))
    return f"{_RECORDS} customers have returned a parcel. The service {group} is back from a break, but gets nothing."


def _mend_retention(stage: Stage, service: Service) -> Answer:
    yield (
        "The returns were 5 days old, and the topic keeps records for 2 days, read or not (retention.ms). They are "
        "gone for good. Raising that to 30 days, and asking the website to send them again…"
    )
    admin.alter_configs(stage.admin, ConfigResourceType.TOPIC, service.topic, {"retention.ms": str(30 * _DAY_MS)})
    _write(stage, service.topic)


PUZZLES = {
    1: Puzzle("newsletter", "signups", _plant_offset, _mend_offset),
    2: Puzzle("packing", "pickups", _plant_idle, _mend_idle),
    3: Puzzle("refunds", "returns", _plant_retention, _mend_retention),
}
