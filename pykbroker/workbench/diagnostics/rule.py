"""The base class of rules, and the results that rules return."""

from collections.abc import Hashable, Iterable
from typing import ClassVar, Literal, NamedTuple

from pykbroker.workbench.diagnostics.requests import SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.view import View


class Finding(NamedTuple):
    """A problem that a rule has found. Findings with the same rule and `subject` form one episode.

    The episode is reported after `times` findings that span at least `after` seconds. It ends `lasts` seconds after
    the latest finding. An episode from sweep() ends with the first sweep that does not repeat the finding. That
    counts as a cure only with `ends_cured`, because most findings also stop when their client leaves.

    The level "info" makes the finding a note. Use it for a guess, and for a fact that the program may intend.

    Without `may_be_cause`, it hides no finding of another rule. Use that for a past event, and for a guess.
    """

    subject: Hashable
    text: str
    level: Literal["error", "warning", "info"] = "warning"
    group: str | None = None
    topic: str | None = None
    client: str | None = None
    after: float = 0.0
    times: int = 1
    lasts: float = 60.0
    ends_cured: bool = False
    may_be_cause: bool = True


class Over(NamedTuple):
    """Ends an episode, or discards it if it is unreported. `is_cured` is true only if the rule has seen the cure."""

    subject: Hashable
    is_cured: bool = False


Findings = Iterable[Finding | Over]


class Rule:
    """Detects one problem, without I/O and with bounded state. A rule's public name is its file name."""

    APIS: ClassVar[tuple[int, ...]] = ()  # the APIs whose sampled requests and responses the rule receives
    EVENTS: ClassVar[tuple[type, ...]] = ()  # the event types that the rule receives
    # This rule is not reported while one of the named rules has an open episode for the same group or client.
    CAUSED_BY: ClassVar[tuple[str, ...]] = ()

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        return ()

    def sweep(self, view: View) -> Findings:
        """Returns findings about the broker's current state. Called once a second; each such round is a "sweep"."""
        return ()
