"""The APIs served on the controller's listener (ControllerApis, KIP-919).

The handlers in handlers/controller/ serve direct requests, Envelopes and calls from the broker in this process.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, cast

from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.request import FORWARDED, RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.apis import ApiKey

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.quota.quota_managers import QuotaManagers

SERVED_BY_CONTROLLER: Mapping[ApiKey, str] = {
    key: key.name.lower()
    for key in (
        ApiKey.FETCH,
        ApiKey.SASL_HANDSHAKE,
        ApiKey.API_VERSIONS,
        ApiKey.CREATE_TOPICS,
        ApiKey.DELETE_TOPICS,
        ApiKey.DESCRIBE_ACLS,
        ApiKey.CREATE_ACLS,
        ApiKey.DELETE_ACLS,
        ApiKey.DESCRIBE_CONFIGS,
        ApiKey.ALTER_CONFIGS,
        ApiKey.SASL_AUTHENTICATE,
        ApiKey.CREATE_PARTITIONS,
        ApiKey.CREATE_DELEGATION_TOKEN,
        ApiKey.RENEW_DELEGATION_TOKEN,
        ApiKey.EXPIRE_DELEGATION_TOKEN,
        ApiKey.DESCRIBE_DELEGATION_TOKEN,
        ApiKey.ELECT_LEADERS,
        ApiKey.INCREMENTAL_ALTER_CONFIGS,
        ApiKey.ALTER_PARTITION_REASSIGNMENTS,
        ApiKey.LIST_PARTITION_REASSIGNMENTS,
        ApiKey.ALTER_CLIENT_QUOTAS,
        ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS,
        ApiKey.ALTER_USER_SCRAM_CREDENTIALS,
        ApiKey.VOTE,
        ApiKey.BEGIN_QUORUM_EPOCH,
        ApiKey.END_QUORUM_EPOCH,
        ApiKey.DESCRIBE_QUORUM,
        ApiKey.ALTER_PARTITION,
        ApiKey.UPDATE_FEATURES,
        ApiKey.ENVELOPE,
        ApiKey.FETCH_SNAPSHOT,
        ApiKey.DESCRIBE_CLUSTER,
        ApiKey.BROKER_REGISTRATION,
        ApiKey.BROKER_HEARTBEAT,
        ApiKey.UNREGISTER_BROKER,
        ApiKey.ALLOCATE_PRODUCER_IDS,
        ApiKey.CONTROLLER_REGISTRATION,
        ApiKey.ASSIGN_REPLICAS_TO_DIRS,
        ApiKey.ADD_RAFT_VOTER,
        ApiKey.REMOVE_RAFT_VOTER,
        ApiKey.UPDATE_RAFT_VOTER,
        ApiKey.UNREGISTER_CONTROLLER,
    )
}


class ControllerDispatcher(Dispatcher):
    """A Dispatcher that passes the Controller to its handlers instead of the broker's Services."""

    def __init__(self, controller: Controller, *, unstable: bool = False) -> None:
        super().__init__(cast(Services, controller), SERVED_BY_CONTROLLER, unstable, package="controller")
        self._controller = controller
        # Disables the dispatcher's fast path, which skips quotas. Each request must check for quotas, because this
        # dispatcher is not notified when a quota is set.
        self.has_detour = True

    @property
    def quotas(self) -> QuotaManagers | None:
        return self._controller.quotas

    def open_forwarded(self, ctx: RequestContext, client_host: str, principal: str) -> Session:
        """Returns a session for the original client of a request that arrived in the Envelope `ctx`."""
        local = ctx.local_host, ctx.local_port
        return Session(self, ctx.listener_name, FORWARDED, (client_host, 0), local, principal)
