"""Which requests the recording keeps."""

import pytest

from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.capture.exchange import Arrival
from pykbroker.workbench.web.api.wire import recording as limits
from pykbroker.workbench.web.api.wire.recording import Recording


class Connection:
    """Offers requests to the recording as the broker's tap does. `offered` counts those that are not skipped."""

    client_host, client_port = "h", 1

    def __init__(self, recording, client):
        self.recording, self.client_id = recording, client
        self.untapped, self.offered = frozenset(), 0

    def send(self, count=1, key=ApiKey.PRODUCE):
        for _ in range(count):
            if key in self.untapped:
                return
            self.offered += 1
            if exchange := self.recording.capture(
                Arrival(self, memoryview(bytes(100)), 0.0, key, 9, 1, self.client_id)
            ):
                exchange.end(bytearray(50))
                self.recording.on_end(exchange)
            else:
                self.untapped |= {key}

    def lane(self, key=ApiKey.PRODUCE):
        return self.recording.conversations[self.client_id].lanes[key]


@pytest.mark.slow
@pytest.mark.parametrize(("connections", "clients"), [(4, 1), (4, 4), (500, 1), (500, 500)])
def test_flood_is_sampled_and_evicts_only_its_own_requests(monkeypatch, connections, clients):
    if clients < 500:  # with fewer clients, reaching the default limit would take minutes
        monkeypatch.setattr(limits, "MAX_BYTES", 2**19)
    recording = Recording(set())
    quiet = Connection(recording, "quiet")
    flood = [Connection(recording, f"flood-{number % clients}") for number in range(connections)]
    flood[0].send(key=ApiKey.JOIN_GROUP)
    for _ in range(40):
        for one in flood:
            one.send(20_000 // connections)
        quiet.send(3)
        recording.tick()
    assert sum(one.offered for one in flood) < 40 * 1500
    assert (len(quiet.lane().entries), quiet.lane().has_gaps) == (120, False)
    assert len(flood[0].lane(ApiKey.JOIN_GROUP).entries) == 1
    assert flood[0].lane().forgotten
    assert flood[-1].lane().has_gaps
    assert recording.size == sum(one.size for _, lane in recording.lanes() for one in lane.entries) <= limits.MAX_BYTES


def test_sustained_flood_is_sampled_until_its_rate_drops():
    recording = Recording(set())
    client = Connection(recording, "client")

    def kept(seconds, rate):
        before = len(client.lane().entries)
        for _ in range(seconds):
            recording.tick()
            client.send(rate)
        return len(client.lane().entries) - before

    client.send(1000)
    assert kept(1, 100) == 100
    assert kept(33, 1000) < 33 * 70
    kept(10, 100)
    assert kept(20, 100) == 2000


@pytest.mark.slow
def test_one_client_can_be_recorded_in_full_for_a_time():
    recording = Recording(set())
    flood = Connection(recording, "flood")
    flood.send(1000)
    recording.keep_all_of("flood", seconds=1)
    flood.send(1000)
    recording.tick()
    flood.send(1000)
    assert len(flood.lane().entries) == 300 + 1000 + 300
    assert [at for at, one in enumerate(flood.lane().entries, 1) if one.is_before_gap] == [300, 1600]


@pytest.mark.slow
def test_disconnected_clients_are_evicted_and_expire():
    recording = Recording(sessions := set())
    sessions.add(stays := Connection(recording, "stays"))
    stays.send()
    for number in range(limits.MAX_CLIENTS + 500):
        Connection(recording, f"once-{number}").send()
    assert 1 < len(recording.conversations) <= limits.MAX_CLIENTS
    for _ in range(limits.CLIENT_RETENTION):
        recording.tick()
    assert (list(recording.conversations), recording.size) == (["stays"], stays.lane().size)
