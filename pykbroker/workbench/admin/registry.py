"""The schema registry that a cluster serves itself, and the ACL that protects it."""

from pykbroker.broker.handlers.authorization import may
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.schemas_topic import TOPIC, ClusterStore
from pykbroker.workbench.admin.records.sending import encode_batches
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import Reply, may_need_permission
from pykbroker.workbench.registry.service_loop import Registry


def built_in(cluster: Cluster) -> Registry:
    """Creates the registry. Get it with `cluster.part(built_in)`."""
    return Registry(ClusterStore(cluster), clock=MACHINE.monotonic, encode=encode_batches)


@broker_call
async def may_write_schemas(local: LocalBroker, principal: str, host: str) -> bool:
    """Returns whether the authorizer would allow the client to produce to `_schemas`."""
    version, now = API_TABLE[ApiKey.PRODUCE].max_version, local.broker.clock.monotonic()
    ctx = RequestContext(ApiKey.PRODUCE, version, principal=principal, client_host=host, received_at=now)
    return may(local.broker, ctx, AclOperation.WRITE, ResourceType.TOPIC, TOPIC)


async def request_as(
    cluster: Cluster, principal: str | None, host: str, method: str, path: str, query: str, body: bytes
) -> Reply:
    """Serves a call of the REST API for a client. The `principal` None is the broker's owner, who bypasses ACLs."""
    denial = ""
    if principal is not None and may_need_permission(method, query):
        try:
            is_allowed = await cluster.brokers.call_any(may_write_schemas, principal, host)
        except BrokerUnavailable as error:
            return Reply(500, RegistryError(Code.STORE_FAILED, f"The registry cannot check the ACLs: {error}").body)
        if not is_allowed:
            denial = (
                f"{principal} may not delete schemas, change modes or configs, or skip the compatibility check. "
                f"Add an ACL that allows it to Write the topic {TOPIC} from {host}"
            )
    return await cluster.part(built_in).request(method, path, query, body, denial)
