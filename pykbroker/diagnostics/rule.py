"""What a rule is, and what it says."""

from collections.abc import Hashable, Iterable
from typing import ClassVar, Literal, NamedTuple

from pykbroker.diagnostics.requests import Answered, Asked
from pykbroker.diagnostics.view import View


class Sentence(NamedTuple):
    """A rule and a `subject` make an episode, which is told once.

    It is told when it was said `times` times and `after` seconds lie between the first and the latest. It ends `lasts`
    seconds after the latest, and a sentence from sweep() with the first sweep that does not repeat it."""

    subject: Hashable
    text: str
    level: Literal["error", "warning", "info"] = "warning"
    group: str | None = None
    topic: str | None = None
    client: str | None = None
    after: float = 0.0
    times: int = 1
    lasts: float = 60.0


class Over(NamedTuple):
    """Ends an episode, or forgets one that was not told yet. `is_silent`: as when its client has gone."""

    subject: Hashable
    is_silent: bool = False


Said = Iterable[Sentence | Over]


class Rule:
    """Takes what happened and returns sentences, without I/O. Its name is that of its file; its state is bounded."""

    APIS: ClassVar[tuple[int, ...]] = ()  # whose requests asked() and answered() get
    HAPPENINGS: ClassVar[tuple[type, ...]] = ()  # which happened() gets
    # Rules whose open episode about the same group or client is the cause, so that this one stays silent.
    CAUSED_BY: ClassVar[tuple[str, ...]] = ()

    def asked(self, asked: Asked, view: View) -> Said:
        return ()

    def answered(self, answered: Answered, view: View) -> Said:
        return ()

    def happened(self, happening: object, view: View) -> Said:
        return ()

    def sweep(self, view: View) -> Said:
        """What holds now; called once a second."""
        return ()
