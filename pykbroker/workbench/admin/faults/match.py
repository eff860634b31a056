"""Which requests a fault applies to.

`topic` also matches a topic id, and a topic in a fetch session. In requests about configs, `topic` and `group` select
the resource. A filter for a field that the API lacks, or for an invalid topic name, raises ValueError.
"""

from typing import NamedTuple, TypedDict

from pykbroker.broker.metadata.topic_names import why_invalid
from pykbroker.protocol.apis import API_TABLE
from pykbroker.workbench.admin.faults.names import api_names
from pykbroker.workbench.capture.entries import Place, roles_in


class RuleOptions(TypedDict, total=False):
    """Selects requests. Of those that match all filters, the first `skip` pass unchanged.

    The fault then applies to each with `probability`, at most `times` times."""

    times: int | None
    skip: int
    probability: float
    seed: int | None
    topic: str | None
    partition: int | None
    group: str | None
    transactional_id: str | None
    client_id: str | None
    broker: int | None


class Match(NamedTuple):
    """API keys and the RuleOptions, in the order in which a description lists them."""

    keys: tuple[int, ...] = ()
    topic: str | None = None
    partition: int | None = None
    group: str | None = None
    transactional_id: str | None = None
    client_id: str | None = None
    broker: int | None = None
    times: int | None = None
    skip: int = 0
    probability: float = 1.0
    seed: int | None = None

    @property
    def place(self) -> Place:
        return Place(self.topic, self.partition, self.group, self.transactional_id)

    def fits(self, key: int) -> bool:
        """Returns whether a request of this API can match."""
        wanted = {role for role, value in self.place._asdict().items() if value is not None}
        return key in self.keys and wanted <= roles_in(f"{API_TABLE[key].name}Request")

    def check(self) -> None:
        """Raises ValueError if no request could ever match."""
        for name, least in (("times", 1), ("skip", 0), ("partition", 0)):
            value = getattr(self, name)
            if value is not None and (not isinstance(value, int) or value < least):
                raise ValueError(f"{name} must be a whole number, {least} or more, not {value!r}")
        if not 0 <= self.probability <= 1:
            raise ValueError(f"probability must be between 0 and 1, not {self.probability!r}")
        if self.topic is not None and (problem := why_invalid(self.topic)):
            raise ValueError(f"{problem}. Name one topic, and add a fault for each further topic")
        apis = sorted(API_TABLE[key].name for key in self.keys)
        for role, value in self.place._asdict().items():
            if value is not None and not any(role in roles_in(f"{api}Request") for api in apis):
                raise ValueError(
                    f"{', '.join(apis)} requests have no {role} field, so {role}= never matches: try client_id="
                )

    def describe(self, operation: str, *arguments: object) -> str:
        """Returns the call as a test writes it: fail(Produce, NOT_LEADER_OR_FOLLOWER, times=2)."""
        options = [
            f"{name}={value!r}"
            for name, value in self._asdict().items()
            if name != "keys" and value != self._field_defaults[name]
        ]
        return f"{operation}({', '.join([api_names(self.keys), *map(str, arguments), *options])})"
