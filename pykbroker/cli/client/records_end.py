"""Finds where the records of partitions end. Kafka has no request for that, so the last batches are fetched.

The fetch has the client id `pykbroker-cli-lag`. If ACLs deny it or it takes more than 3 s, markers count as lag.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping

from pykbroker.cli.client.screen import remark
from pykbroker.ids import TopicPartition
from pykbroker.workbench.client import Client, ClientError
from pykbroker.workbench.state.lag import MAX_MARKER_BYTES, EndSearch
from pykbroker.workbench.state.model import Partition

_FETCH_TIMEOUT = 3.0  # seconds; a quota or an injected fault must not hold up the command

_Searches = dict[TopicPartition, EndSearch]


def find(kafka: Client, partitions: Mapping[TopicPartition, Partition]) -> dict[TopicPartition, int]:
    """Returns Offsets.records_end of each partition. It is the high watermark if the user may not read the topic."""
    searches = {key: EndSearch(*partition.offsets[:2]) for key, partition in partitions.items() if partition.offsets}
    with kafka.clone(_FETCH_TIMEOUT) as client:
        # The broker's diagnostics identify consumers by client id. The suffix keeps these fetches from counting as a
        # consumer's.
        client.client_id += "-lag"
        try:
            while pending := {key: search for key, search in searches.items() if not search.is_done}:
                for leader, part in _requests(pending, partitions):
                    _fetch(client, leader, part)
        except ClientError as error:
            remark(f"Could not fetch the last records ({error}), so the lag may include transaction markers.")
    return {key: search.end for key, search in searches.items()}


def _requests(pending: _Searches, partitions: Mapping[TopicPartition, Partition]) -> Iterator[tuple[int, _Searches]]:
    """Groups the searches into Fetch requests.

    A search that needs a whole batch gets its own request, because only the first batch of a response may exceed the
    size limit.
    """
    by_leader: dict[int, _Searches] = defaultdict(dict)
    for key, search in pending.items():
        if search.aborted:
            yield partitions[key].leader, {key: search}
        else:
            by_leader[partitions[key].leader][key] = search
    yield from by_leader.items()


def _fetch(kafka: Client, leader: int, searches: _Searches) -> None:
    from pykbroker.workbench.client import fetch

    response = fetch.once(kafka, leader, {key: search.end - 1 for key, search in searches.items()}, MAX_MARKER_BYTES)
    batches = {
        (topic.topic, entry.partition_index): entry.records
        for topic in response.responses
        for entry in topic.partitions
    }
    for key, search in searches.items():
        search.take(bytes((batches.get(key) or b"")[:MAX_MARKER_BYTES]))
