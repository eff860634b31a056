"""The base class of rules about rejected connections.

The rejections of one client on one port are reported as one problem, until the client connects.
"""

from typing import ClassVar, NamedTuple

from pykbroker.events.connections import Caller
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import SampledRequest
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_EPISODE_SECONDS = 60.0  # seconds
# Seconds without a rejection after which an episode ends. librdkafka retries within 10 s, and clients may share an id.
_QUIET_SECONDS = 12.0


class _Rejections(NamedTuple):
    consecutive_count: int  # 0 once the client has connected successfully
    latest: float


class RejectionRule(Rule):
    APIS = (ApiKey.METADATA,)  # every client sends Metadata first after it has connected
    MIN_CONSECUTIVE: ClassVar[int] = 1  # consecutive rejections needed for a report

    def __init__(self) -> None:
        self._rejections: Recent[tuple[str, str, int], _Rejections] = Recent()

    def on_rejected(self, caller: Caller, predicate: str, view: View) -> Findings:
        """Counts a rejection, and yields a finding after MIN_CONSECUTIVE. `predicate` follows the client's name."""
        subject = caller.client, caller.host, caller.port
        before = self._rejections.get(subject)
        consecutive = before.consecutive_count + 1 if before and view.now - before.latest <= _EPISODE_SECONDS else 1
        self._rejections[subject] = _Rejections(consecutive, view.now)
        if consecutive >= self.MIN_CONSECUTIVE:
            text = f"{words.client(caller.client, caller.host)} {predicate}"
            yield Finding(subject, text, "error", client=caller.client or None, lasts=_EPISODE_SECONDS)

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        peer = sampled.peer
        # A rejected TLS handshake has no client.id, so it is stored under the empty id.
        for client in (peer.client, ""):
            if before := self._rejections.get(subject := (client, peer.host, peer.local_port)):
                self._rejections[subject] = before._replace(consecutive_count=0)
        return ()

    def sweep(self, view: View) -> Findings:
        for subject, (consecutive, latest) in list(self._rejections.items()):
            if view.now - latest > (_EPISODE_SECONDS if consecutive else _QUIET_SECONDS):
                del self._rejections[subject]
                yield Over(subject, is_cured=consecutive == 0)
