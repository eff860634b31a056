"""Describes the replicas that are out of sync or absent, and the advertised addresses that can cause it."""

from collections import defaultdict
from collections.abc import Mapping

from pykbroker.broker.config.sources.hosts import is_localhost
from pykbroker.broker.metadata.absent_brokers import Absence
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.ids import Endpoint, TopicPartition
from pykbroker.text import words
from pykbroker.text.addresses import host_and_port
from pykbroker.text.advice import command

_ADVICE = "In advertised.listeners, give each broker an address of its own that the other brokers can reach."


def out_of_sync_replicas(image: MetadataImage) -> dict[tuple[int, int], list[TopicPartition]]:
    """Returns the partitions with a leader in which each active broker is out of sync, by broker id and epoch."""
    by_broker = defaultdict(list)
    for topic, index, partition in image.topics.partitions() if len(image.brokers) > 1 else ():
        if len(partition.isr) < len(partition.replicas) and partition.leader != NO_LEADER:
            for number in set(partition.replicas).difference(partition.isr):
                if (broker := image.brokers.get(number)) is not None and broker.is_active:
                    by_broker[number, broker.epoch].append(TopicPartition(topic.name, index))
    return by_broker


def describe_partitions(partitions: list[TopicPartition]) -> str:
    return f"{words.count(len(partitions), 'partition')} ({words.names(map(str, partitions))})"


def describe_absence(absence: Absence, *, is_exiting: bool = False) -> str:
    """Names both ways out. `is_exiting` means that this broker will not be running when the user reads the text."""
    brokers, count = words.brokers(absence.brokers), len(absence.topics)
    it, has = ("it", "has") if len(absence.brokers) == 1 else ("them", "have")
    too, restart = (" too", "start this broker again, and while it waits, ") if is_exiting else ("", "")
    remove = command("cluster remove", list(map(str, absence.brokers)))
    return (
        f"{words.count(count, 'partition')} of {words.names(absence.topics)} {'waits' if count == 1 else 'wait'} for "
        f"{brokers}, which {has} not returned since this broker started. Start {brokers}{too}. "
        f"To do without {it} for good, {restart}run {remove}."
    )


def shared_address(endpoints: Mapping[int, Endpoint]) -> str:
    """Describes the first inter-broker address that several brokers have, or returns an empty text."""
    by_address = defaultdict(list)
    for number, endpoint in sorted(endpoints.items()):
        by_address[host_and_port(endpoint.host.lower(), endpoint.port)].append(str(number))
    for address, numbers in by_address.items():
        if len(numbers) > 1:
            return (
                f"Brokers {words.names(numbers)} advertise the same address, {address}, "
                f"so followers can reach the wrong broker. {_ADVICE}"
            )
    return ""


def loopback_leader(
    follower: int, partitions: list[TopicPartition], image: MetadataImage, endpoints: Mapping[int, Endpoint]
) -> str:
    """Describes a leader that advertises localhost although its follower does not, or returns an empty text."""
    if follower in endpoints and not is_localhost(endpoints[follower].host):
        for number in leaders_of(partitions, image):
            if (endpoint := endpoints.get(number)) and is_localhost(endpoint.host):
                return (
                    f"Broker {number} advertises {host_and_port(endpoint.host, endpoint.port)}, "
                    f"which does not lead to it from another container or host. {_ADVICE}"
                )
    return ""


def leaders_of(partitions: list[TopicPartition], image: MetadataImage) -> list[int]:
    return sorted({partition.leader for tp in partitions if (partition := image.topics.partition(*tp))})
