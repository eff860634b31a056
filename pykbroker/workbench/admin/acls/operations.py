"""The operation `acls_needed`."""

from typing import NamedTuple

from pykbroker.broker.security.access_log import MAX_ENTRIES, Access, AccessLog
from pykbroker.workbench.admin.acls.least import NeededAcls, least_acls
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.requests import call_each_process
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation

_JUST_STARTED = (
    "Recording has started only now, because this broker is not a test kit. Run the application, then call acls_needed "
    "again."
)
_INCOMPLETE = (
    f"The list is incomplete, because the clients used more than {MAX_ENTRIES:,} permissions, or very long names. Run "
    "fewer tests at a time."
)


class Recorded(NamedTuple):
    """The contents of one access log. `is_new` means that the log did not exist before this call."""

    needed: list[Access]
    optional: list[Access]
    is_full: bool
    is_new: bool


def _contents(log: AccessLog, *, is_new: bool = False) -> Recorded:
    return Recorded(list(log.needed.entries), list(log.optional.entries), log.needed.is_full, is_new)


@broker_call(when_stopped=True)
async def recorded_access(local: LocalBroker) -> Recorded:
    from pykbroker.workbench.admin.acls.recording import BrokerAccess

    is_new = BrokerAccess not in local.cluster.parts
    return _contents(LocalCluster.of(local).part(BrokerAccess).log, is_new=is_new)


@operation
async def acls_needed(cluster: Cluster) -> NeededAcls:
    """Returns the least ACLs that allow the clients' requests since the start or clear().

    They are listed for each principal, or for each client id if the client has not authenticated. The broker needs no
    authorizer for this. Print the result to get a table and the `kafka-acls.sh` commands.
    """
    return needed_by(await access_logs(cluster))


async def access_logs(cluster: Cluster) -> list[Recorded]:
    from pykbroker.workbench.admin.acls.recording import ControllerAccess

    return [_contents(cluster.part(ControllerAccess).log), *await call_each_process(cluster, recorded_access)]


def needed_by(logs: list[Recorded]) -> NeededAcls:
    notes = [_JUST_STARTED] if any(log.is_new for log in logs) else []
    if any(log.is_full for log in logs):
        notes.append(_INCOMPLETE)
    needed = {access for log in logs for access in log.needed}
    return least_acls(needed, {access for log in logs for access in log.optional}, notes)
