"""The broker that auto-created a misspelt topic reports it, even if it gets no Fetch or Produce request for it."""

from types import SimpleNamespace as Fake

import pytest

from pykbroker.events.topics import TopicsAutoCreated
from pykbroker.workbench.diagnostics.remote.facts import Ends, RemoteGroup, Result
from pykbroker.workbench.diagnostics.rule import Finding
from pykbroker.workbench.diagnostics.rules.consumers.unknown_topic import UnknownTopic
from pykbroker.workbench.diagnostics.rules.producers.misspelt_topic import MisspeltTopic
from pykbroker.workbench.diagnostics.view import View


def findings(rule, subscribed, brokers=3, **ends):
    """Returns the findings after 10 sweeps. In a cluster, other brokers have the partitions and the group."""
    group = RemoteGroup("billing", True, [Fake(client="app", host="h", topics=subscribed, partitions=[])])
    image = Fake(brokers=range(brokers), topics=dict.fromkeys(ends, Fake(partitions=[0])))
    view = View(Fake(image=image), 0.0, 0.0, 0.0)
    view.groups = {"billing": group} if brokers == 1 else {}
    view.offsets = lambda partition: (0, ends[partition.topic]) if brokers == 1 else None
    list(rule.on_event(TopicsAutoCreated(("odrers",), "app", ("h", 1, 2)), view))
    for view.now in range(10):
        results = list(rule.sweep(view))
        for query in list(view.facts.queries):
            view.facts.store(query, Result(view.now, {0: ends[query.topic]} if isinstance(query, Ends) else [group]))
    return [result for result in results if isinstance(result, Finding)]


@pytest.mark.parametrize("brokers", [1, 3])
def test_a_member_that_subscribes_to_a_typo_is_reported_without_a_fetch(brokers):
    [finding] = findings(UnknownTopic(), ["odrers"], brokers, orders=1, odrers=0)
    assert (finding.group, finding.topic, finding.client) == ("billing", "odrers", "app")
    assert "It probably means orders" in finding.text


def test_a_typo_whose_writes_another_broker_gets_is_reported_if_the_right_topic_is_empty():
    [finding] = findings(MisspeltTopic(), ["orders"], orders=0, odrers=1)
    assert "gets records that no group reads. Group billing reads orders, so one name is probably" in finding.text
    assert findings(MisspeltTopic(), ["orders"], orders=1, odrers=1) == []


@pytest.mark.parametrize("rule", [UnknownTopic, MisspeltTopic])
@pytest.mark.parametrize(
    ("subscribed", "orders", "odrers"),
    [(["orders", "odrers"], 1, 1), ([], 1, 1), (["orders"], 1, 0), (["odrers"], 0, 0)],
)
def test_similar_names_alone_are_not_reported(rule, subscribed, orders, odrers):
    assert findings(rule(), subscribed, orders=orders, odrers=odrers) == []
