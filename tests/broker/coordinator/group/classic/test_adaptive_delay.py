"""The first rebalance of a classic group if group.initial.rebalance.delay.ms is not set."""

import pytest

from pykbroker.broker.config.parse import load
from pykbroker.broker.coordinator.group.classic.subscription import encode_assignment
from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolSubscription
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from tests.broker.coordinator.group.consumer.plays import topic_id, topics_image
from tests.broker.coordinator.group.plays import GROUP, GroupPlay, in_state, join, leave, members, registered, sync
from tests.support.playbook import after, answered, nothing

DELAY = "group.initial.rebalance.delay.ms"
REJOIN = ErrorCode.REBALANCE_IN_PROGRESS
TOPICS = topics_image({"t": 1, "u": 1})


def subscription(*topics: str) -> bytes:
    return b"\0\0" + bytes(ConsumerProtocolSubscription(topics=list(topics)).encode(0))


def assignment(*topics: str) -> bytes:
    return encode_assignment({topic_id(name): [0] for name in topics}, TOPICS.topics, subscription())


def arrives(name: str, *topics: str, **options):
    """Returns the event of a JoinGroup whose version needs no member id."""
    return join(name, version=3, protocols={"range": subscription(*topics or ("t",))}, **options)


def new_play(variables: dict[str, str] | None = None, *settings: str) -> GroupPlay:
    play = GroupPlay()
    play.config, play.image = load(None, variables or {}, settings), TOPICS
    play.reload()
    return play


def test_a_lone_member_waits_50_ms() -> None:
    play = new_play()
    registered(play, "a")
    play << join("a") << after(0.049) >> nothing << after(0.002) >> answered("a", generation_id=1)


def test_members_that_keep_arriving_share_the_first_generation() -> None:
    play = new_play() << arrives("a") << after(0.04)
    for name in "bcdef":
        play << arrives(name) << after(0.11) >> nothing
    play << after(0.02)
    assert [play.take(name).generation_id for name in "abcdef"] == [1] * 6


def test_a_member_that_has_only_requested_its_id_extends_the_delay_once() -> None:
    play = new_play() << arrives("a") << after(0.04)
    registered(play, "b")
    play << after(0.11) >> nothing << after(0.02) >> answered("a", generation_id=1) >> members("a")


def looks_up(*ports: int):
    return lambda play: [play.shard.classic.rebalancer.note_lookup(GROUP, port) for port in ports]


def test_the_lookups_of_one_client_do_not_extend_the_delay() -> None:
    play = new_play() << looks_up(7, 8, 9) << after(1.1) << looks_up(1, 2, 2) << arrives("a") << after(0.04)
    play << looks_up(2) << after(0.011) >> answered("a", generation_id=1)


def test_lookups_of_other_clients_extend_the_delay() -> None:
    play = new_play() << looks_up(1, 2, 3) << arrives("a") << after(0.11) >> nothing << after(0.02) >> answered("a")
    play = new_play() << arrives("a") << after(0.04) << looks_up(1) << after(0.11) >> nothing
    play << after(0.02) >> answered("a")


@pytest.mark.parametrize(("rebalance_ms", "arrivals"), [(60_000, 30), (1000, 10)])
def test_the_delay_ends_after_3_s_or_the_rebalance_timeout(rebalance_ms: int, arrivals: int) -> None:
    play = new_play() << arrives("first", rebalance=rebalance_ms) << after(0.001)
    for number in range(arrivals):
        play >> nothing << arrives(str(number), rebalance=rebalance_ms) << after(0.1)
    play >> in_state("CompletingRebalance")


def software(name: str) -> tuple[int, bytes]:
    return 3, bytes(ApiVersionsRequest(client_software_name=name, client_software_version="1.0").encode(3))


FRANZ_GO = {"introduction": software("kgo")}
RANGE = {"range": subscription("t")}
RANGE_V1 = {"range": b"\0\1" + bytes(ConsumerProtocolSubscription(topics=["t"]).encode(1))}
HARMED_CLIENTS = {
    "franz-go": FRANZ_GO,
    "kafka-go": {"introduction": (0, b""), "version": 2, "protocols": RANGE_V1},
    "kafkajs": {"protocols": {"RoundRobinAssigner": subscription("t")}},
    "NestJS": {"protocols": {"NestReplyPartitionAssigner": subscription("t")}},
    "kafkajs, custom assignor": {"client": "kafkajs"},
    "kafkajs, custom assignor and client id": {"introduction": (2, b"")},
}
OTHER_CLIENTS = {
    "Java": {"introduction": software("apache-kafka-java"), "protocols": RANGE_V1},
    "librdkafka": {"introduction": software("confluent-kafka-go")},
    "aiokafka": {"introduction": (0, b"")},
    "kafka-python 2": {"introduction": (0, b""), "version": 2},
    "pykbroker": {"protocols": RANGE | {"RoundRobinAssigner": subscription("t")}},
}


def arrives_as(name: str, client: dict):
    return join(name, **{"version": 3, "protocols": RANGE} | client)


@pytest.mark.parametrize("client", HARMED_CLIENTS.values(), ids=HARMED_CLIENTS)
def test_a_client_that_a_second_rebalance_harms_waits_3_s_once(client: dict) -> None:
    play = new_play() << arrives_as("a", client) << after(2.99) >> nothing << after(0.02) >> answered("a")
    play << sync("a", {"a": assignment()}) >> answered("a", error_code=0)
    play = new_play() << arrives_as("a", client) << after(2.5) << arrives_as("b", client) << after(0.49) >> nothing
    play << after(0.02) >> answered("a", generation_id=1) >> answered("b", generation_id=1)


@pytest.mark.parametrize("client", OTHER_CLIENTS.values(), ids=OTHER_CLIENTS)
def test_other_clients_keep_the_short_delay(client: dict) -> None:
    new_play() << arrives_as("a", client) << after(0.051) >> answered("a", generation_id=1)


def test_one_harmed_member_gives_its_group_kafkas_delay_until_the_group_is_empty() -> None:
    play = new_play() << arrives("a") << after(0.04) << arrives_as("b", FRANZ_GO) << after(2.99) >> nothing
    play << after(0.02) >> answered("a", generation_id=1) >> answered("b", generation_id=1)
    play << leave("a") >> answered("a") << leave("b") >> answered("b")
    play << arrives("c") << after(0.051) >> answered("c")


def test_a_second_member_extends_a_configured_delay_as_in_kafka() -> None:
    play = new_play(None, f"{DELAY}=3000") << arrives_as("a", FRANZ_GO) << arrives_as("b", FRANZ_GO)
    play << after(5.99) >> nothing << after(0.02) >> answered("a", generation_id=1) >> answered("b", generation_id=1)


def test_a_harmed_member_does_not_delay_a_later_rebalance() -> None:
    play = new_play() << arrives("a") << after(0.06) >> answered("a") << arrives_as("b", FRANZ_GO) << arrives("a")
    play >> answered("a", generation_id=2) >> answered("b", generation_id=2)
    play << sync("a", {"a": assignment("t")}) >> answered("a", error_code=0) << after(4) >> in_state("Stable")


def test_an_explicit_delay_applies_to_harmed_clients_too() -> None:
    new_play({}, f"{DELAY}=0") << arrives_as("a", FRANZ_GO) << after(0) >> answered("a", generation_id=1)


def test_an_assignment_is_held_back_until_a_missing_topic_is_created() -> None:
    play = new_play() << arrives("a", "t", "new") << after(0.06) >> answered("a", generation_id=1)
    play << sync("a", {"a": assignment("t")}) << after(2.8) >> nothing
    play.image = topics_image({"t": 1, "new": 1})
    play << after(0.021) >> answered("a", error_code=REJOIN)


def test_a_topic_that_stays_missing_costs_kafkas_delay_and_no_error() -> None:
    play = new_play() << arrives("a", "t", "new") << after(0.06) >> answered("a")
    play << sync("a", {"a": assignment("t")}) << after(2.93) >> nothing << after(0.02)
    play >> answered("a", error_code=0, assignment=assignment("t")) >> in_state("Stable")
    play.reload()
    play >> in_state("Stable")


def test_a_leader_may_omit_the_topics_of_other_members() -> None:
    """kafkajs assigns only the topics that the leader subscribes to."""
    play = new_play() << arrives("a") << arrives("b", "u", "new") << after(0.2) >> answered("a") >> answered("b")
    play << sync("b") << sync("a", {"a": assignment("t"), "b": assignment()})
    play >> answered("a", error_code=0) >> answered("b", error_code=0)


def test_metadata_of_non_consumer_protocols_is_not_read_as_topics() -> None:
    play = new_play() << arrives("a", protocol_type="connect") << after(0.06) >> answered("a")
    play << sync("a", {"a": assignment()}) >> answered("a", error_code=0)


def test_a_leader_that_omits_a_topic_assigns_again_after_its_metadata_refresh() -> None:
    play = new_play() << arrives("a", "t", "u") << arrives("b", "u") << after(0.2) >> answered("a") >> answered("b")
    play << sync("b") << sync("a", {"a": assignment("t"), "b": assignment()}) << after(0.099) >> nothing
    play << after(0.002) >> answered("a", error_code=REJOIN) >> answered("b", error_code=REJOIN)
    play << arrives("a", "t", "u") << arrives("b", "u")
    play >> answered("a", generation_id=2) >> answered("b", generation_id=2)
    play << sync("a", {"a": assignment("t"), "b": assignment("u")}) >> answered("a", assignment=assignment("t"))


def test_a_leader_that_omits_a_topic_on_purpose_succeeds_at_the_fourth_attempt() -> None:
    play = new_play()
    for code in (REJOIN, REJOIN, REJOIN, 0):
        play << arrives("a") << after(0.06) >> answered("a")
        play << sync("a", {"a": assignment()}) << after(0.11) >> answered("a", error_code=code)


def test_a_rebalance_ends_the_wait_for_the_leaders_metadata() -> None:
    play = new_play() << arrives("a") << after(0.06) >> answered("a") << sync("a", {"a": assignment()})
    play << arrives("b") >> answered("a", error_code=REJOIN) << after(1) >> nothing >> in_state("PreparingRebalance")


def test_only_the_first_assignment_of_a_group_is_checked() -> None:
    play = new_play() << arrives("a") << after(0.06) >> answered("a")
    play << sync("a", {"a": assignment("t")}) >> answered("a", error_code=0)
    play << arrives("a") >> answered("a") << sync("a", {"a": assignment()}) >> answered("a", error_code=0)
    play << leave("a") >> answered("a") << arrives("b") << after(0.06) >> answered("b")
    play << sync("b", {"b": assignment()}) >> nothing


def test_an_assignment_in_another_format_is_accepted() -> None:
    play = new_play() << arrives("a") << after(0.06) >> answered("a")
    play << sync("a", {"a": b"x"}) >> answered("a", assignment=b"x")


@pytest.mark.parametrize("source", [({}, f"{DELAY}=0"), ({"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"},)])
def test_an_explicit_delay_of_0_disables_all_waiting(source: tuple) -> None:
    play = new_play(*source) << arrives("a", "t", "new") << after(0) >> answered("a", generation_id=1)
    play << sync("a", {"a": assignment()}) >> answered("a", error_code=0)
