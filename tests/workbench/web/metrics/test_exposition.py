import trio

from pykbroker.broker.pending import MANY
from pykbroker.workbench.web.api.metrics.exposition import Exposition
from pykbroker.workbench.web.api.metrics.of_groups import MEMBERS, GroupRows, add_groups
from pykbroker.workbench.web.api.metrics.table import pack
from tests.workbench.web.metrics.scraping import Samples


def written(fill):
    async def write():
        out = Exposition()
        await fill(out)
        return [chunk.decode() async for chunk in out.chunks()]

    return trio.run(write)


def test_label_values_are_escaped_and_duplicate_series_are_dropped():
    name = 'a"} 1\nforged{b="\\n ü'
    (text,) = written(lambda out: out.add(MEMBERS, [(name, 1), (name, 2)]))
    assert [(one.labels, one.value) for one in Samples(text)] == [({"consumergroup": name}, 2)]


def test_many_series_are_sent_in_chunks_with_one_header():
    chunks = written(lambda out: out.add(MEMBERS, ((number, 1) for number in range(2 * MANY + 1))))
    assert [chunk.count("\n") for chunk in chunks] == [2 + MANY, MANY, 1]


def test_partition_without_a_leader_omits_its_lag_and_the_lag_sum():
    async def fill(out):
        commits = await pack([("billing", "orders", 0, 4), ("billing", "orders", 1, 5)])
        await add_groups(out, [GroupRows([], commits)], [await pack([("orders", 1, 7, 0)])])

    samples = Samples("".join(written(fill)))
    assert samples.values("kafka_consumergroup_current_offset") == [4, 5]
    assert samples.values("kafka_consumergroup_lag") == [2]
    assert samples.values("kafka_consumergroup_lag_sum") == []
