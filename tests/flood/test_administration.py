"""Large admin requests do not block the event loop, in a cluster with many ACLs, quotas, credentials and configs.

Measured as in test_flood.py, with requests that change or describe as much as the broker allows.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.enums import (
    AclOperation,
    AclPermissionType,
    AlterConfigOp,
    ConfigResourceType,
    PatternType,
    ResourceType,
)
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages import (
    alter_client_quotas,
    alter_user_scram_credentials,
    create_acls,
    create_topics,
    delete_acls,
    describe_acls,
    describe_client_quotas,
    describe_user_scram_credentials,
    fetch,
    incremental_alter_configs,
    init_producer_id,
    list_config_resources,
    metadata,
    produce,
)
from tests.broker.node.test_broker import running
from tests.flood.frames import framed
from tests.flood.loop_meter import LoopMeter
from tests.flood.requests import BATCH
from tests.flood.test_flood import IS_FULL, longest_pass, too_long

pytestmark = [pytest.mark.full, pytest.mark.slow]

MANY = MAX_RECORDS_PER_USER_OP if IS_FULL else 2000  # entries changed by one request
ROUNDS = 2 if IS_FULL else 1
OWN_PRINCIPAL = "User:ANONYMOUS"  # the test's own principal, which has half of the ACLs
SCRAM_SHA_256 = 1
# A Fetch of up to pending.MANY (2,000) partitions is authorized and read without a pause, in about 460,000 lines.
MAX_FETCH_LINES = 750_000
BY_NAME = 12  # the last version of Fetch and Produce that identifies topics by name


def acl(name: str, principal: str) -> create_acls.AclCreation:
    return create_acls.AclCreation(
        resource_type=ResourceType.TOPIC,
        resource_name=name,
        resource_pattern_type=PatternType.LITERAL,
        principal=principal,
        host="*",
        operation=AclOperation.ALL,
        permission_type=AclPermissionType.ALLOW,
    )


def requests() -> Iterator[Message]:
    for part in range(ROUNDS):
        yield create_acls.CreateAclsRequest(
            [acl(f"t{part}-{i}", f"User:u{i}" if i % 2 else OWN_PRINCIPAL) for i in range(MANY)]
        )
        yield alter_client_quotas.AlterClientQuotasRequest(
            [
                alter_client_quotas.EntryData(
                    [alter_client_quotas.EntityData("user", f"u{part}-{i}")],
                    [alter_client_quotas.OpData("producer_byte_rate", 1e9, False)],
                )
                for i in range(MANY)
            ]
        )
        yield alter_user_scram_credentials.AlterUserScramCredentialsRequest(
            [],
            [
                alter_user_scram_credentials.ScramCredentialUpsertion(
                    f"u{part}-{i}", SCRAM_SHA_256, 4096, b"salt" * 4, b"x" * 32
                )
                for i in range(MANY)
            ],
        )
        yield incremental_alter_configs.IncrementalAlterConfigsRequest(
            [
                incremental_alter_configs.AlterConfigsResource(
                    ConfigResourceType.GROUP,
                    f"g{part}-{i}",
                    [
                        incremental_alter_configs.AlterableConfig(
                            "consumer.session.timeout.ms", AlterConfigOp.SET, "50000"
                        )
                    ],
                )
                for i in range(MANY)
            ]
        )
    # Adding one more entry must be as cheap as adding the first.
    yield create_acls.CreateAclsRequest([acl("one", OWN_PRINCIPAL)])
    yield alter_client_quotas.AlterClientQuotasRequest(
        [
            alter_client_quotas.EntryData(
                [alter_client_quotas.EntityData("user", "one")],
                [alter_client_quotas.OpData("producer_byte_rate", 1e9, False)],
            )
        ]
    )
    yield alter_user_scram_credentials.AlterUserScramCredentialsRequest(
        [], [alter_user_scram_credentials.ScramCredentialUpsertion("one", 1, 4096, b"salt" * 4, b"x" * 32)]
    )
    yield incremental_alter_configs.IncrementalAlterConfigsRequest(
        [
            incremental_alter_configs.AlterConfigsResource(
                ConfigResourceType.GROUP,
                "one",
                [incremental_alter_configs.AlterableConfig("consumer.session.timeout.ms", AlterConfigOp.SET, "50000")],
            )
        ]
    )
    yield describe_acls.DescribeAclsRequest(
        resource_type_filter=ResourceType.ANY,
        resource_name_filter=None,
        pattern_type_filter=PatternType.ANY,
        principal_filter=None,
        host_filter=None,
        operation=AclOperation.ANY,
        permission_type=AclPermissionType.ANY,
    )
    yield describe_client_quotas.DescribeClientQuotasRequest([], strict=False)
    yield describe_user_scram_credentials.DescribeUserScramCredentialsRequest(None)
    yield list_config_resources.ListConfigResourcesRequest([])
    yield init_producer_id.InitProducerIdRequest(None, 1000)
    yield metadata.MetadataRequest(topics=None)
    # Requests by topic name, each of which needs an ACL lookup.
    yield metadata.MetadataRequest(
        [metadata.MetadataRequestTopic(name=f"t0-{i}") for i in range(MANY)], allow_auto_topic_creation=False
    )
    yield fetch.FetchRequest(
        max_wait_ms=0, topics=[fetch.FetchTopic(f"t0-{i}", partitions=[fetch.FetchPartition()]) for i in range(MANY)]
    )
    yield produce.ProduceRequest(
        acks=1,
        topic_data=[
            produce.TopicProduceData(f"t0-{i}", partition_data=[produce.PartitionProduceData(records=BATCH)])
            for i in range(MANY)
        ],
    )
    yield delete_acls.DeleteAclsRequest(
        [
            delete_acls.DeleteAclsFilter(
                ResourceType.TOPIC,
                f"t0-{i}",
                PatternType.LITERAL,
                f"User:u{i}" if i % 2 else OWN_PRINCIPAL,
                "*",
                AclOperation.ALL,
                AclPermissionType.ALLOW,
            )
            for i in range(MANY)
        ]
    )


@pytest.mark.timeout(7200 if IS_FULL else 900)
async def test_administering_many_users_does_not_block_the_loop(tmp_path: Path, meter: LoopMeter) -> None:
    passes = {}
    secured = {
        "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow_everyone_if_no_acl_found": "true",
        "metadata_log_max_record_bytes_between_snapshots": str(100 * MANY),
        "offsets_topic_num_partitions": "1",
    }
    most = 0
    async with running(tmp_path, **secured) as (broker, client):
        small = create_topics.CreatableTopic(name="small", num_partitions=1, replication_factor=1)
        await client.ask(create_topics.CreateTopicsRequest(topics=[small], timeout_ms=30_000), 7)
        address = client.stream.socket.getpeername()
        for index, request in enumerate(requests()):
            api = API_TABLE[request.API_KEY]
            version = BY_NAME if api.name in ("Fetch", "Produce") else api.max_version
            passes[f"{index} {api.name}"] = await longest_pass(meter, address, framed(request, version))
            image = broker.image
            most = max(most, min(map(len, (image.acls, image.client_quotas, image.scram, image.configs.resources))))
    assert most >= ROUNDS * MANY
    fetches = {name: passes.pop(name) for name in list(passes) if name.endswith(" Fetch")}
    assert too_long(fetches, MAX_FETCH_LINES) | too_long(passes) == {}
