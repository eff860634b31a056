"""The cases for authentication, ACLs, delegation tokens and quotas."""

from typing import Any

from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from tests.api_versions.case import Ask, case
from tests.api_versions.cluster import TIMEOUT_MS, Cluster
from tests.api_versions.messages import request_of
from tests.api_versions.nodes import ADMIN, PASSWORD
from tests.support.requests.cluster_asker import unique

SCRAM_SHA_256 = 1


@case("SaslHandshake")
def sasl_handshake(cluster: Cluster, ask: Ask) -> None:
    ask.on(cluster.connect(ask.node), mechanism="PLAIN")


@case("SaslAuthenticate", empty="auth_bytes")  # PLAIN has no challenge
def sasl_authenticate(cluster: Cluster, ask: Ask) -> None:
    client = cluster.connect(ask.node)
    client.ask(request_of("SaslHandshake", 1, {"mechanism": "PLAIN"}), 1)
    ask.on(client, auth_bytes=f"\0{ADMIN}\0{PASSWORD}".encode())


def acl_fields(principal: str) -> dict[str, Any]:
    acl = {"resource_type": ResourceType.TOPIC, "resource_name": "orders", "principal": principal, "host": "*"}
    acl |= {"operation": AclOperation.READ, "permission_type": AclPermissionType.ALLOW}
    return {
        "creations": [{**acl, "resource_pattern_type": kind} for kind in (PatternType.LITERAL, PatternType.PREFIXED)]
    }


def filter_of_new_acls(cluster: Cluster) -> dict[str, Any]:
    principal = unique("User:reader")
    cluster.call("CreateAcls", **acl_fields(principal))
    return {
        "resource_type_filter": ResourceType.ANY,
        "resource_name_filter": None,
        "pattern_type_filter": PatternType.ANY,
        "principal_filter": principal,
        "host_filter": None,
        "operation": AclOperation.ANY,
        "permission_type": AclPermissionType.ANY,
    }


@case("CreateAcls")
def create_acls(cluster: Cluster, ask: Ask) -> None:
    ask(**acl_fields(unique("User:reader")))


@case("DescribeAcls")
def describe_acls(cluster: Cluster, ask: Ask) -> None:
    ask(**filter_of_new_acls(cluster), until=lambda response: response.resources)


@case("DeleteAcls")
def delete_acls(cluster: Cluster, ask: Ask) -> None:
    ask(filters=[filter_of_new_acls(cluster)])


def token_fields() -> dict[str, Any]:
    renewers = [{"principal_type": "User", "principal_name": ADMIN}]
    return {"owner_principal_type": "User", "owner_principal_name": "owner", "renewers": renewers}


def new_token(cluster: Cluster) -> bytes:
    return bytes(cluster.call("CreateDelegationToken", **token_fields()).hmac)


@case("CreateDelegationToken")
def create_delegation_token(cluster: Cluster, ask: Ask) -> None:
    ask(**token_fields())


@case("RenewDelegationToken")
def renew_delegation_token(cluster: Cluster, ask: Ask) -> None:
    ask(hmac=new_token(cluster), renew_period_ms=TIMEOUT_MS)


@case("ExpireDelegationToken")
def expire_delegation_token(cluster: Cluster, ask: Ask) -> None:
    ask(hmac=new_token(cluster), expiry_time_period_ms=TIMEOUT_MS)


@case("DescribeDelegationToken")
def describe_delegation_token(cluster: Cluster, ask: Ask) -> None:
    new_token(cluster)
    ask(owners=None, until=lambda response: response.tokens)


def credential_fields() -> dict[str, Any]:
    secrets = {"salt": b"salt", "salted_password": bytes(32)}
    return {"upsertions": [{"name": unique("user"), "mechanism": SCRAM_SHA_256, "iterations": 4096, **secrets}]}


@case("AlterUserScramCredentials")
def alter_user_scram_credentials(cluster: Cluster, ask: Ask) -> None:
    ask(**credential_fields())


@case("DescribeUserScramCredentials")
def describe_user_scram_credentials(cluster: Cluster, ask: Ask) -> None:
    cluster.call("AlterUserScramCredentials", **credential_fields())
    ask(users=None, until=lambda response: response.results)


def quota_fields() -> dict[str, Any]:
    entity = [{"entity_type": "user", "entity_name": unique("user")}]
    return {"entries": [{"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 1000.0}]}]}


@case("AlterClientQuotas")
def alter_client_quotas(cluster: Cluster, ask: Ask) -> None:
    ask(**quota_fields())


@case("DescribeClientQuotas")
def describe_client_quotas(cluster: Cluster, ask: Ask) -> None:
    cluster.call("AlterClientQuotas", **quota_fields())
    ask(until=lambda response: response.entries)
