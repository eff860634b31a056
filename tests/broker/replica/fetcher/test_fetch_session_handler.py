from pykbroker.broker.replica.fetcher.fetch_session_handler import FetchPlan, FetchSessionHandler, Key
from pykbroker.broker.replica.fetcher.follower import PartitionFetchParams
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode

A, B, C = ((Uuid(bytes([n]) * 16), 0) for n in (1, 2, 3))


def at(offset: int) -> PartitionFetchParams:
    return PartitionFetchParams(1, offset, 1, 0, 100)


class Client:
    def __init__(self, **wanted: int) -> None:
        self.handler = FetchSessionHandler()
        self.wanted: dict[Key, PartitionFetchParams] = {}

    def plan(self, changed: dict[Key, PartitionFetchParams | None]) -> FetchPlan:
        for key, one in changed.items():
            if one is None:
                self.wanted.pop(key, None)
            else:
                self.wanted[key] = one
        return self.handler.plan(self.wanted, set(changed), self.wanted.get)

    def open(self, *keys: Key) -> None:
        self.plan(dict.fromkeys(keys, at(0)))
        assert self.handler.on_response(set(keys), 7, 0)


def test_the_first_request_is_full_and_opens_a_session() -> None:
    client = Client()
    plan = client.plan({A: at(0), B: at(5)})
    assert plan == FetchPlan(0, 0, {A: at(0), B: at(5)}, [], False)
    assert client.handler.on_response({A, B}, 7, 0)
    assert client.plan({}) == FetchPlan(7, 1, {}, [], False)


def test_incremental_requests_list_new_partitions_and_then_changed_ones() -> None:
    client = Client()
    client.open(A, B)
    plan = client.plan({B: at(1), C: at(0), A: at(0)})
    assert list(plan.to_send.items()) == [(C, at(0)), (B, at(1))], "A wants what it wanted"
    assert client.handler.on_response({B}, 7, 0)
    assert client.plan({}).session_epoch == 2


def test_a_removed_partition_is_forgotten_once() -> None:
    client = Client()
    client.open(A, B)
    assert client.plan({A: None}).to_forget == [A]
    assert client.handler.on_response(set(), 7, 0)
    assert client.plan({A: None}).to_forget == []


def test_the_plan_is_empty_without_partitions() -> None:
    client = Client()
    assert client.plan({}).is_empty
    client.open(A)
    plan = client.plan({A: None})
    assert (plan.is_empty, plan.to_forget) == (False, [A])
    assert client.handler.on_response(set(), 0, 0), "the leader has closed the session"
    assert client.plan({}).is_empty


def test_requests_stay_full_if_the_leader_creates_no_session() -> None:
    client = Client()
    client.plan({A: at(0)})
    assert client.handler.on_response({A}, 0, 0)
    assert client.plan({A: at(1)}) == FetchPlan(0, 0, {A: at(1)}, [], False)


def test_a_session_error_causes_a_full_request() -> None:
    for code, session_id in [(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0), (ErrorCode.INVALID_FETCH_SESSION_EPOCH, 7)]:
        client = Client()
        client.open(A)
        assert not client.handler.on_response(set(), 0, code)
        assert client.plan({}) == FetchPlan(session_id, 0, {A: at(0)}, [], False)


def test_a_response_with_missing_or_extra_partitions_is_discarded() -> None:
    client = Client()
    client.plan({A: at(0), B: at(0)})
    assert not client.handler.on_response({A}, 7, 0), "a full answer names all"
    assert client.plan({}).session_id == 0
    assert client.handler.on_response({A, B}, 7, 0)
    assert not client.handler.on_response({C}, 7, 0)
    assert (client.plan({}).session_id, client.handler.is_full) == (7, True)


def test_the_session_epoch_wraps_to_one() -> None:
    client = Client()
    client.open(A)
    client.handler.epoch = 0x7FFFFFFF
    assert client.handler.on_response(set(), 7, 0)
    assert client.plan({}).session_epoch == 1
