"""Records arrive late, because each Fetch waits in vain for fetch.min.bytes."""

from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.fetch_outcomes import outcomes
from pykbroker.workbench.diagnostics.fetch_positions import group_of
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

MIN_WAIT_SECONDS = 1.0  # seconds; shorter waits are ordinary tuning for throughput
MIN_CONSECUTIVE = 5


class FetchWaits(Rule):
    APIS = (ApiKey.FETCH,)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        peer, request = sampled.sampled_request.peer, sampled.sampled_request.query
        if request is None or request.min_bytes <= 1 or (wait := request.max_wait_ms / 1000) < MIN_WAIT_SECONDS:
            return
        subject = peer.client, peer.host, request.min_bytes, wait
        if view.now - sampled.sampled_request.at < 0.9 * wait:
            yield Over(subject)
            return
        read = outcomes(sampled)
        sizes = {
            TopicPartition(name, index): size
            for topic, topic_id, entries in (read.topics if read else ())
            for index, _, size in entries
            if size and (name := view.topic_name(topic, topic_id))
        }
        if 0 < sum(sizes.values()) < request.min_bytes:
            partition = min(sizes)
            text = (
                f"{words.client(peer.client, peer.host)} gets records of {words.name(partition.topic)} up to "
                f"{words.duration(wait)} late (fetch.max.wait.ms), because each fetch waits for "
                f"{words.size(request.min_bytes)} (fetch.min.bytes). Set fetch.min.bytes=1."
            )
            names = group_of(peer, partition, view), partition.topic, peer.client
            yield Finding(subject, text, "warning", *names, times=MIN_CONSECUTIVE, lasts=60 + wait)
