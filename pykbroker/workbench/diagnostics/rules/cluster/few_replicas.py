"""An internal topic has not reached its intended replica count."""

from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_TIME_TO_COPY = 15.0  # seconds


class FewReplicas(Rule):
    def sweep(self, view: View) -> Findings:
        broker = view.broker
        if len(broker.image.brokers) < 2:
            return
        from pykbroker.broker.controller_link.internal_replicas import fewest_replicas, short_topics

        stopped = [f"broker {each.id}" for each in broker.image.brokers.values() if not each.is_active]
        advice = (
            f"Start {words.listed(stopped)}, and the missing replicas are added."
            if stopped
            else "They may still be being copied. If this lasts, see the log of the leader, or reassign the topic."
        )
        for topic, count in short_topics(broker):
            text = (
                f"Internal topic {words.name(topic.name)} has partitions with only {fewest_replicas(topic)} of "
                f"{count} replicas, so the loss of one broker can make it unavailable. {advice}"
            )
            yield Finding(topic.name, text, topic=topic.name, after=_TIME_TO_COPY, ends_cured=True)
