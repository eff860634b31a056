"""A producer keeps sending after another has taken over its transactional.id. A mere restart is not reported."""

from pykbroker.events.transactions import ProducerFenced, ProducerReplaced, TransactionTimedOut
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.error_rows import error_rows
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.sender import PRODUCER_APIS, sender_of
from pykbroker.workbench.diagnostics.view import View

_FENCED = ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.PRODUCER_FENCED


class SharedTransactionalId(Rule):
    APIS = PRODUCER_APIS
    # ProducerFenced is recorded even if another broker sends the error to the producer.
    EVENTS = ProducerReplaced, ProducerFenced, TransactionTimedOut

    def __init__(self) -> None:
        # By producer id: the latest epoch that was replaced, and the latest that timed out.
        self._replaced: Recent[int, int] = Recent()
        self._timed_out: Recent[int, int] = Recent()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, ProducerFenced):
            yield from self._fenced(event.transactional_id, *event.producer, None)
        elif isinstance(event, ProducerReplaced):
            self._replaced.update([event.producer])
        elif isinstance(event, TransactionTimedOut):
            self._timed_out.update([event.producer])

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if self._replaced and any(entry.code in _FENCED for entry in error_rows(sampled)):
            sender, client = sender_of(sampled.sampled_request), sampled.sampled_request.peer.client or None
            if sender is not None and sender.transactional_id:
                yield from self._fenced(sender.transactional_id, sender.producer_id, sender.epoch, client)

    def _fenced(self, transactional_id: str, producer_id: int, epoch: int, client: str | None) -> Findings:
        if self._timed_out.get(producer_id, -1) < epoch <= self._replaced.get(producer_id, -1):
            text = (
                f"Two running producers have transactional.id={words.name(transactional_id)}, so the one that started "
                "first is fenced and cannot write. Give each producer a transactional.id of its own."
            )
            yield Finding(transactional_id, text, "error", client=client)
