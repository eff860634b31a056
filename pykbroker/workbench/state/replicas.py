"""The advice for a new topic that needs more brokers than the cluster has."""

from pykbroker.protocol.error_codes import ErrorCode

_USUAL_BROKERS = 3
_MAX_ADVISED_BROKERS = 9  # each broker is a process on the user's machine


def too_many_replicas_advice(code: int | None, replicas: int) -> str | None:
    """Returns the advice for an error of CreateTopics, or None unless the requested factor `replicas` was too high.

    -1 requests the brokers' default.
    """
    if code == ErrorCode.INVALID_REPLICATION_FACTOR and replicas == -1:
        return "Give a lower replication factor, or lower the brokers' default.replication.factor."
    if code != ErrorCode.INVALID_REPLICATION_FACTOR or replicas <= 1:
        return None
    fewer = "Each replica needs a broker, so use a lower replication factor."
    if replicas > _MAX_ADVISED_BROKERS:
        return fewer
    return (
        f"{fewer} Or, for a local pykbroker, stop it with `pykbroker down` or Ctrl-C, and run "
        f"`pykbroker up --brokers {max(replicas, _USUAL_BROKERS)}`. "
        "A single broker's topics are kept, but the cluster does not have them."
    )
