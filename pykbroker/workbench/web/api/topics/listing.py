"""GET /api/topics/list."""

from enum import StrEnum
from operator import attrgetter
from typing import NamedTuple

from pykbroker.broker.pending import compute
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.picture import Rates
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.flow.topic import Topic
from pykbroker.workbench.web.api.listing import is_listed, name_matches, page_of

_MAX_NAMES = 20


class Order(StrEnum):
    NAME = "name"
    PARTITIONS = "partitions"
    RECORDS = "records"
    READABLE = "readable"
    SIZE = "size"
    RATE = "rate"


class ListedTopic(NamedTuple):
    """A topic. `records` counts offsets, so it includes compacted records and transaction markers.

    `readable`: the records that a consumer would get.
    `size`: bytes on the leaders. `rate`: records per second. `readers`: up to 20 groups.
    `absent`: partitions whose leader is unreachable. Their last known numbers are used.
    """

    name: str
    partitions: int
    records: int
    size: int
    rate: float
    readers: list[str]
    absent: int
    readable: Count


class TopicList(NamedTuple):
    total: int
    topics: list[ListedTopic]


@endpoint("GET", "/api/topics/list")
async def list_topics(
    cluster: Cluster,
    match: str = "",
    skip: int = 0,
    limit: int = 100,
    sort: Order = Order.NAME,
    internal: bool = False,
) -> TopicList:
    """Lists the topics whose name contains `match` or fits it as a glob, as of the latest sample.

    Numbers sort in descending order. The registry's `_schemas` counts as internal.
    """
    page, picture = page_of(skip, limit), await cluster.part(Flow).picture()
    topics = list(picture.topics.values())

    def chosen() -> list[Topic]:
        found = [topic for topic in topics if name_matches(topic.name, match) and (internal or is_listed(topic.name))]
        found.sort(key=lambda topic: topic.name.lower())
        if sort is Order.PARTITIONS:
            found.sort(key=lambda topic: -len(topic.partitions))
        elif sort is not Order.NAME:
            found.sort(key=attrgetter(sort), reverse=True)
        return found

    def listed(topic: Topic) -> ListedTopic:
        readers, absent = (
            names_at(picture.readers, topic.name),
            sum(partition.leader is None for partition in topic.partitions),
        )
        figures = len(topic.partitions), topic.records, topic.size, topic.rate
        return ListedTopic(topic.name, *figures, readers, absent, topic.readable)

    found = await compute(chosen, len(topics))
    return TopicList(len(found), [listed(topic) for topic in found[page]])


def names_at(rates: Rates, topic: str) -> list[str]:
    return sorted(rates.get(topic, ()))[:_MAX_NAMES]
