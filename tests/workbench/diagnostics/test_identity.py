"""Whose connection it is, from plain values."""

from math import inf

import pytest

from pykbroker.workbench.diagnostics.clients import identity
from pykbroker.workbench.diagnostics.clients.combining import account_of
from pykbroker.workbench.diagnostics.clients.identity import Consumer, Owners, Reader, find_clients
from pykbroker.workbench.diagnostics.clients.model import (
    BrokerClients,
    Connection,
    Failure,
    Figure,
    Lookup,
    MembershipFacts,
    PartitionFacts,
)
from pykbroker.workbench.diagnostics.clients.origins import Origins

PARTITION = ("t", 0)


def connection(at, until=None, *, broker=1, **fields):
    idle = Connection(
        broker, "app", "host", "", at, until, None, False, [], [], [], [], [], None, [], False, [], {}, []
    )
    return idle._replace(**fields)


def writer(at, until=None, *, topic="t", **fields):
    return connection(at, until, written=[(topic, 0, 1)], **fields)


def reader(at, until=None, *, partition=0, **fields):
    none = Figure()
    read = PartitionFacts("t", partition, at, 0, True, True, True, none, False, none, None, none, False, 0, 0, 0, False)
    return connection(at, until, fetched_at=at, reads=[read], **fields)


def membership(group, at, partitions=(0,)):
    stored = [("t", number, -1, at) for number in partitions]
    return MembershipFacts(group, f"{group}-1", "member", False, ["t"], "", None, 1, at, at, None, stored, [])


def member(group, at, until=None, *, partitions=(0,), **fields):
    return connection(at, until, groups=[membership(group, at, partitions)], **fields)


def looker(at, until=None, **fields):
    return connection(at, until, lookups=[Lookup("t", at, True, True)], **fields)


# Each case has the connections of each client.
CASES = {
    "a producer on three brokers": [[connection(1), writer(2), writer(30, broker=2), writer(60, broker=3)]],
    "a consumer without a group on two brokers": [[reader(1), reader(9, partition=1, broker=2)]],
    "members on three brokers": [
        [member(group, at, partitions=(0, 1)), reader(at + 1, broker=2), reader(at + 2, partition=1, broker=3)]
        for group, at in (("a", 1), ("b", 4))
    ],
    "a new leader and a new coordinator": [
        [member("a", 1, 20), reader(2), member("a", 21, partitions=(), broker=3), reader(30, broker=2)]
    ],
    "producers of different topics": [[writer(1)], [writer(2, topic="u", broker=2)]],
    "producers that follow each other": [[writer(1, 2)], [writer(3, broker=2)]],
    "a short producer whose overlap is rounded away": [[writer(1, 1.002), writer(1.002, 1.003, broker=2)]],
    "producers on one broker": [[writer(1)], [writer(2)]],
    "a reader after a member": [[member("a", 1), reader(2)], [reader(3)]],
    "a reader before a member that has not fetched yet": [[reader(1)], [member("a", 2)]],
    "a reader after a member has left": [[member("a", 1, 2)], [reader(3)]],
    "a connection that closes the fetch session": [[member("a", 1, 9), reader(2, 8), connection(8, 9, fetched_at=8)]],
    "a member that reconnects": [[member("a", 1), reader(2, 3), reader(4)]],
    "a start while another member is disconnected": [[member("a", 1), reader(2, 3)], [member("b", 4), reader(5)]],
    "a start long after another lookup": [[member("a", 1)], [member("b", 60), reader(61)]],
    "readers that have sought their group": [
        [member("a", 1), reader(4, sought_groups=["a"])],
        [member("b", 2), reader(3, sought_groups=["b"])],
    ],
    "fetches on the connection to the coordinator": [
        [reader(4, groups=[membership("a", 1)])],
        [member("b", 2), reader(3)],
    ],
    "a commit after the first fetch": [
        [reader(1), connection(9, groups=[membership("a", 9, ())._replace(committed=[("t", 0, 1)])])]
    ],
    "a producer that exits without writing just before a consumer starts": [
        [looker(1, 1.1)],
        [looker(1.5, 1.6), member("a", 1.7), reader(2)],
    ],
    "another user's failed authentication": [
        [connection(1, 1.1, user="bob", errors=[Failure("SaslAuthenticate", "SASL_AUTHENTICATION_FAILED", "", False)])],
        [connection(1.2, user="alice"), writer(1.3, user="alice")],
    ],
    "a producer with a late first record": [[connection(1), writer(9)]],
    "an idle client before a producer with its own bootstrap": [[connection(1)], [connection(8), writer(9)]],
    "an idle client that outlives a producer": [[connection(1)], [writer(9, 10)]],
}


@pytest.mark.parametrize("clients", CASES.values(), ids=CASES)
def test_each_client_gets_its_own_connections(clients):
    found = list(find_clients(each for own in clients for each in own))
    assert opening_times(client.working + client.others for client in found) == opening_times(clients)
    assert {client.count for client in found} == {1}


def opening_times(clients):
    return sorted(sorted(each.opened_at for each in own) for own in clients)


def test_members_that_start_together_become_one_entry():
    both, third = find_clients([member("a", 1), member("b", 2), reader(3), reader(4), reader(5)])
    assert (both.count, len(both.working), third.working) == (2, 4, [reader(5)])


def groups_of(lookups, fetches):
    """Returns the group of each fetch. `lookups` has the time of each group's OffsetFetch."""
    owners = Owners(Consumer(name, name, "m", at, inf, {PARTITION: at}, (), at, ()) for name, at in lookups.items())
    for at in fetches:
        owners.add(Reader(at, 1, inf, ()), {PARTITION: at})
    return [owners.group_of(at, PARTITION) for at in fetches]


def test_a_fetch_has_no_group_while_several_fit():
    assert groups_of({"a": 1, "b": 2, "c": 4, "d": 7}, [3, 5, 6, 8]) == [None, None, None, "d"]


def test_a_fetch_is_not_compared_with_running_consumers(monkeypatch):
    compared = []
    monkeypatch.setattr(identity._Claim, "fits", lambda claim, _: compared.append(claim) or True)
    lookups = {f"g{at}": at for at in range(0, 1000, 2)}
    assert groups_of(lookups, range(1, 1000, 2)) == list(lookups)
    assert len(compared) == len(lookups)


def test_clients_that_cannot_be_told_apart_have_all_their_starts():
    readers = [reader(2), reader(2.1)]
    readers[0].reads[0] = readers[0].reads[0]._replace(start=9, was_empty=False, at_beginning=False)
    readers[1].reads[0] = readers[1].reads[0]._replace(was_empty=False, at_end=False)
    readers[0] = readers[0]._replace(listed_ends=(("t", 0, 9, 2),))
    part = BrokerClients(5, 0, False, None, [member("a", 1), member("b", 1), *readers], {"t": 1}, [], [])
    [entry] = account_of([part], [], inf, is_complete=True).clients
    assert (entry.reads[0].origins, entry.reads[0].at_end) == (["beginning", "end"], False)


def test_a_member_does_not_start_at_the_end_on_a_leader_that_it_has_only_for_a_while():
    first, second = reader(2), reader(30, 40, broker=2, listed_ends=(("t", 0, 5, 29),))
    first.reads[0] = first.reads[0]._replace(was_empty=False, at_end=False, has_responses=True, sent_end=7)
    second.reads[0] = second.reads[0]._replace(start=5, was_empty=False, at_beginning=False)
    parts = [
        BrokerClients(50, 0, False, None, each, {"t": 1}, [], []) for each in ([member("a", 1), first], [second])
    ]
    [client] = find_clients(each for part in parts for each in part.connections)
    assert Origins(parts, is_complete=True).of(client, has_no_group=False)(second.reads[0]) == "offset"


def test_another_consumer_with_the_same_client_id_does_not_hide_a_start_at_the_end():
    first, second = reader(2), reader(30, listed_ends=(("t", 0, 5, 29), ("t", 0, 7, 40)))  # then it computes its lag
    first.reads[0] = first.reads[0]._replace(was_empty=False, at_end=False, has_responses=True, sent_end=7)
    second.reads[0] = second.reads[0]._replace(start=5, was_empty=False, at_beginning=False)
    origins = Origins([BrokerClients(50, 0, False, None, [first, second], {"t": 1}, [], [])], is_complete=True)
    assert origins.of(identity.Client([second]), has_no_group=True)(second.reads[0]) == "end"
