"""The diagnoses of a controller quorum, for the rules and for the checks that `pykbroker why` runs on request."""

from pykbroker.broker.raft.quorum.quorum_view import QuorumView

_EFFECT = "so topics cannot change and the partitions of a failed broker get no new leader"


def no_controller(quorum: QuorumView) -> str:
    if quorum.advice:
        missing = f" Missing: {quorum.name_unreachable()}." if quorum.unreachable else ""
        return f"No controller is elected, {_EFFECT}.{missing} {quorum.advice}"
    if not quorum.unreachable:
        return f"No controller is elected, {_EFFECT}. If this lasts, look in the logs of the controllers."
    missing = quorum.name_unreachable()
    if len(quorum.voters) == 1:
        return f"The only controller, {missing}, does not respond, {_EFFECT}. Start it, or check the network."
    needed = f"An election needs {quorum.majority} of the {len(quorum.voters)} voters"
    advice = (
        "Start the missing nodes, or check the network."
        if quorum.lacks_majority
        else "If this lasts, look in the logs of the other controllers."
    )
    return f"No controller is elected, {_EFFECT}. {needed}; missing: {missing}. {advice}"


def missing_voter(quorum: QuorumView) -> str:
    running = len(quorum.voters) - len(quorum.unreachable)
    risk = "If one more voter fails, the cluster has no controller. " if running <= quorum.majority else ""
    advice = quorum.advice or "Start the missing nodes, or check the network."
    return (
        f"The controller quorum has only {running} of its {len(quorum.voters)} voters; "
        f"missing: {quorum.name_unreachable()}. {risk}{advice}"
    )
