"""Tests ElectLeaders on partitions with several replicas."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.election.elections import Outcome, elect_leaders
from pykbroker.broker.controller.result import ControllerResult, run_to_completion
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import RECOVERING, TopicImage
from pykbroker.protocol.enums import ElectionType
from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.controller.images import broker, image_of, replayed, topic_of

PREFERRED, UNCLEAN = ElectionType.PREFERRED, ElectionType.UNCLEAN
CONFIG = BrokerConfig()


def topic(leader: int, isr: tuple[int, ...]) -> TopicImage:
    """Builds a topic on replicas 1, 2 and 3. Partition 0 is healthy, and partition 1 has this leader and ISR."""
    made = topic_of("t", (1, 2, 3), (1, 2, 3))
    changed = made.partitions[1]._replace(leader=leader, isr=isr)
    return made._replace(partitions={**made.partitions, 1: changed})


def image(leader: int, isr: tuple[int, ...], *, down: tuple[int, ...] = ()) -> MetadataImage:
    brokers = [broker(number, fenced=number in down) for number in (1, 2, 3)]
    return image_of(*brokers, topics=[topic(leader, isr)])


def elect(state: MetadataImage, election: ElectionType, *partitions: int) -> ControllerResult[Outcome]:
    return run_to_completion(elect_leaders(state, CONFIG, election, [("t", partitions)]))


def codes(result: ControllerResult[Outcome]) -> dict[int, int]:
    return {row.partition: row.code for _, rows in result.response for row in rows}


def test_preferred_election_restores_the_preferred_leader() -> None:
    before = image(2, (2, 1))
    result = elect(before, PREFERRED, 0, 1)
    assert codes(result) == {0: ErrorCode.ELECTION_NOT_NEEDED, 1: 0}
    partition = replayed(before, result.records).topics.partition("t", 1)
    assert partition is not None
    assert (partition.leader, partition.leader_epoch, partition.isr) == (1, 1, (2, 1))


@pytest.mark.parametrize("state", [image(2, (2, 3)), image(2, (2, 1), down=(1,))])
def test_preferred_election_fails_if_the_replica_is_out_of_sync_or_fenced(state: MetadataImage) -> None:
    result = elect(state, PREFERRED, 1)
    assert codes(result) == {1: ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE}
    assert result.response[0][1][0].message == "The preferred leader was not available."
    assert result.records == []


def test_unclean_election_picks_a_live_replica() -> None:
    before = image(-1, (1,), down=(1,))
    result = elect(before, UNCLEAN, 0, 1)
    assert codes(result) == {0: ErrorCode.ELECTION_NOT_NEEDED, 1: 0}
    partition = replayed(before, result.records).topics.partition("t", 1)
    assert partition is not None
    assert (partition.leader, partition.isr, partition.leader_recovery_state) == (2, (2,), RECOVERING)


def test_unclean_election_fails_without_a_live_replica() -> None:
    result = elect(image(-1, (1,), down=(1, 2, 3)), UNCLEAN, 1)
    assert codes(result) == {1: ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE}
    assert result.response[0][1][0].message == "Eligible topic partition leaders are not available."


def test_election_of_all_partitions_reports_only_those_that_needed_one() -> None:
    result = run_to_completion(elect_leaders(image(2, (2, 1)), CONFIG, PREFERRED, None))
    assert [(name, [row.partition for row in rows]) for name, rows in result.response] == [("t", [1])]
    assert len(result.records) == 1
    failed = run_to_completion(elect_leaders(image(2, (2,)), CONFIG, PREFERRED, None))
    assert codes(failed) == {1: ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE}
