"""Tests the controller's reaction when a log directory of a broker goes offline or comes back."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.cluster_control import ClusterControl
from pykbroker.broker.controller.election.election_rules import may_lead
from pykbroker.broker.metadata.image import FeaturesImage, MetadataImage
from pykbroker.broker.metadata.topics import PartitionImage, TopicImage
from pykbroker.ids import DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Uuid
from tests.broker.controller.images import broker, directory, image_of, replayed

GOOD, BAD, OTHER = directory(1), directory(1, 1), directory(2)
FEATURES = FeaturesImage({"metadata.version": 30, "eligible.leader.replicas.version": 1})


def partition(replicas: tuple[int, ...], *directories: Uuid) -> PartitionImage:
    return PartitionImage(replicas, directories, replicas, (), (), replicas[0], 0, 4, 4)


TOPIC = TopicImage(
    "t",
    Uuid.random(),
    {
        0: partition((1,), GOOD),
        1: partition((1,), BAD),
        2: partition((1, 2), BAD, OTHER),
        3: partition((2, 1), OTHER, BAD),
        4: partition((1,), DIRECTORY_UNASSIGNED),
    },
)
IMAGE = image_of(broker(1, directories=(GOOD, BAD)), broker(2), topics=[TOPIC])._replace(features=FEATURES)


def lose(image: MetadataImage, *directories: Uuid) -> MetadataImage:
    control = ClusterControl(image, BrokerConfig())
    return replayed(image, control.directories_offline(image.brokers[1], directories))


def states(image: MetadataImage) -> dict[int, tuple[int, tuple[int, ...]]]:
    """Returns (leader, ISR) by partition."""
    topic = image.topics.get("t")
    assert topic is not None
    return {index: (state.leader, state.isr) for index, state in topic.partitions.items()}


def test_replicas_in_an_offline_directory_leave_the_isr() -> None:
    after = lose(IMAGE, BAD)
    assert states(after) == {0: (1, (1,)), 1: (-1, ()), 2: (2, (2,)), 3: (2, (2,)), 4: (1, (1,))}
    assert after.brokers[1].directories == (GOOD,)
    lost = after.topics.partition("t", 1)
    assert lost is not None
    assert (lost.elr, lost.last_known_elr) == ((1,), (1,))


@pytest.mark.parametrize("directories", [(), (OTHER,), (Uuid.random(),)])
def test_directories_that_the_broker_does_not_own_are_ignored(directories: tuple[Uuid, ...]) -> None:
    control = ClusterControl(IMAGE, BrokerConfig())
    assert control.directories_offline(IMAGE.brokers[1], directories) == []


def test_reporting_an_offline_directory_again_changes_nothing() -> None:
    after = lose(IMAGE, BAD)
    assert ClusterControl(after, BrokerConfig()).directories_offline(after.brokers[1], [BAD]) == []


@pytest.mark.parametrize(("registered", "leader"), [((GOOD,), -1), ((GOOD, BAD), 1)])
def test_unfenced_broker_leads_only_partitions_in_its_online_directories(
    registered: tuple[Uuid, ...], leader: int
) -> None:
    """The broker has restarted, with or without the failed directory."""
    lost = lose(IMAGE, BAD)
    fenced = lost._replace(brokers={**lost.brokers, 1: broker(1, directories=registered, fenced=True)})
    control = ClusterControl(fenced, BrokerConfig())
    after = replayed(fenced, control.unfence(fenced.brokers[1]))
    assert states(after)[1] == (leader, (1,) if leader == 1 else ())


@pytest.mark.parametrize(
    ("replica_directory", "can"),
    [
        (GOOD, True),
        (BAD, True),
        (OTHER, False),
        (DIRECTORY_LOST, False),
        (DIRECTORY_UNASSIGNED, True),
        (DIRECTORY_MIGRATING, True),
    ],
)
def test_replica_may_lead_only_if_its_directory_is_online(replica_directory: Uuid, can: bool) -> None:
    assert may_lead(IMAGE, partition((1,), replica_directory))(1) is can
    assert not may_lead(IMAGE, partition((9,), replica_directory))(9), "nobody"
