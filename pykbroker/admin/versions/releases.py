"""Lists the API versions and feature levels of each Kafka release: with ZooKeeper up to 3.2, with KRaft from 3.3.

The numbers are those of ApiKeys, MetadataVersion and Feature in the jars of each release.
"""

import re
from typing import NamedTuple

from pykbroker.config.errors import ConfigError
from pykbroker.metadata.features import (
    ELR_VERSION,
    GROUP_VERSION,
    KRAFT_VERSION,
    SHARE_VERSION,
    STREAMS_VERSION,
    TRANSACTION_VERSION,
)
from pykbroker.metadata.image import METADATA_VERSION
from pykbroker.protocol.apis import API_TABLE

ABSENT = -1
# The highest stable version of each API, where it differs from the release before. -1 marks an API that KRaft lacked at
# first.
_API_CHANGES = {
    "2.8": """
        Produce=9 Fetch=12 ListOffsets=6 Metadata=11 OffsetCommit=8 OffsetFetch=7 FindCoordinator=3 JoinGroup=7
        Heartbeat=4 LeaveGroup=4 SyncGroup=5 DescribeGroups=5 ListGroups=4 SaslHandshake=1 ApiVersions=3
        CreateTopics=7 DeleteTopics=6 DeleteRecords=2 InitProducerId=4 OffsetForLeaderEpoch=4 AddPartitionsToTxn=3
        AddOffsetsToTxn=3 EndTxn=3 WriteTxnMarkers=1 TxnOffsetCommit=3 DescribeAcls=2 CreateAcls=2 DeleteAcls=2
        DescribeConfigs=4 AlterConfigs=2 AlterReplicaLogDirs=2 DescribeLogDirs=2 SaslAuthenticate=2
        CreatePartitions=3 CreateDelegationToken=2 RenewDelegationToken=2 ExpireDelegationToken=2
        DescribeDelegationToken=2 DeleteGroups=2 ElectLeaders=2 IncrementalAlterConfigs=1
        AlterPartitionReassignments=0 ListPartitionReassignments=0 OffsetDelete=0 DescribeClientQuotas=1
        AlterClientQuotas=1 DescribeUserScramCredentials=0 AlterUserScramCredentials=0 UpdateFeatures=0
        DescribeCluster=0 DescribeProducers=0""",
    "3.0": "ListOffsets=7 OffsetFetch=8 FindCoordinator=4 DescribeTransactions=0 ListTransactions=0",
    "3.1": "Fetch=13 Metadata=12",
    "3.2": "JoinGroup=9 LeaveGroup=5 DescribeLogDirs=3",
    "3.3": """
        DescribeAcls=3 CreateAcls=3 DeleteAcls=3 DescribeLogDirs=4 CreateDelegationToken=-1 RenewDelegationToken=-1
        ExpireDelegationToken=-1 DescribeDelegationToken=-1 DescribeUserScramCredentials=-1
        AlterUserScramCredentials=-1 UpdateFeatures=1 DescribeQuorum=1 UnregisterBroker=0""",
    "3.4": "",
    "3.5": "Fetch=15 ListOffsets=8 DescribeUserScramCredentials=0 AlterUserScramCredentials=0",
    "3.6": """
        AddPartitionsToTxn=4 CreateDelegationToken=3 RenewDelegationToken=2 ExpireDelegationToken=2
        DescribeDelegationToken=3""",
    "3.7": """
        Produce=10 Fetch=16 OffsetCommit=9 OffsetFetch=9 DescribeCluster=1 ConsumerGroupHeartbeat=0
        GetTelemetrySubscriptions=0 PushTelemetry=0 ListConfigResources=0""",
    "3.8": """
        Produce=11 FindCoordinator=5 ListGroups=5 InitProducerId=5 AddPartitionsToTxn=5 AddOffsetsToTxn=4 EndTxn=4
        TxnOffsetCommit=4 ListTransactions=1 ConsumerGroupDescribe=0 DescribeTopicPartitions=0""",
    "3.9": "Fetch=17 ListOffsets=9 FindCoordinator=6 ApiVersions=4 DescribeQuorum=2 AddRaftVoter=0 RemoveRaftVoter=0",
    "4.0": """
        Produce=12 ListOffsets=10 Metadata=13 DescribeGroups=6 EndTxn=5 TxnOffsetCommit=5 UpdateFeatures=2
        DescribeCluster=2 ConsumerGroupHeartbeat=1 ConsumerGroupDescribe=1""",
    "4.1": """
        Produce=13 Fetch=18 AlterPartitionReassignments=1 ListTransactions=2 ListConfigResources=1
        ShareGroupHeartbeat=1 ShareGroupDescribe=1 ShareFetch=1 ShareAcknowledge=1 InitializeShareGroupState=0
        ReadShareGroupState=0 WriteShareGroupState=0 DeleteShareGroupState=0 ReadShareGroupStateSummary=0
        DescribeShareGroupOffsets=0 AlterShareGroupOffsets=0 DeleteShareGroupOffsets=0""",
    "4.2": """
        ListOffsets=11 OffsetCommit=10 OffsetFetch=10 WriteTxnMarkers=2 ShareFetch=2 ShareAcknowledge=2
        AddRaftVoter=1 WriteShareGroupState=1 ReadShareGroupStateSummary=1 DescribeShareGroupOffsets=1
        StreamsGroupHeartbeat=0 StreamsGroupDescribe=0""",
    "4.3": "DescribeLogDirs=5",
    "4.4": """
        ApiVersions=5 TxnOffsetCommit=6 DeleteGroups=3 StreamsGroupHeartbeat=1 StreamsGroupDescribe=1
        StreamsGroupTopologyDescriptionUpdate=0 UnregisterController=0""",
}
# The highest supported level of each feature, where it differs from the release before.
_FEATURE_CHANGES = {
    "3.3": {METADATA_VERSION: 7},
    "3.4": {METADATA_VERSION: 8},
    "3.5": {METADATA_VERSION: 11},
    "3.6": {METADATA_VERSION: 14},
    "3.7": {METADATA_VERSION: 19},
    "3.8": {METADATA_VERSION: 20},
    "3.9": {METADATA_VERSION: 21, KRAFT_VERSION: 1},
    "4.0": {METADATA_VERSION: 25, ELR_VERSION: 1, GROUP_VERSION: 1, TRANSACTION_VERSION: 2},
    "4.1": {METADATA_VERSION: 27, SHARE_VERSION: 1},
    "4.2": {METADATA_VERSION: 29, STREAMS_VERSION: 1},
    "4.3": {METADATA_VERSION: 30},
    "4.4": {METADATA_VERSION: 33, SHARE_VERSION: 2},
}
RELEASES = tuple(_API_CHANGES)


class Release(NamedTuple):
    """A Kafka release. `apis` has the highest version by API key, or ABSENT. `features` has the highest levels."""

    name: str
    apis: dict[int, int]
    features: dict[str, int]

    def is_before(self, other: str) -> bool:
        return RELEASES.index(self.name) < RELEASES.index(other)


def release_of(version: object) -> Release:
    """Returns the release for a version such as "3.6" or "3.6.1". Raises ConfigError."""
    found = re.fullmatch(r"v?(\d+\.\d+)(\.(\d+|x))?", str(version).strip().lower())
    if found is None or found[1] not in RELEASES:
        raise ConfigError(f"version={version!r}: must be one of these releases of Apache Kafka: {', '.join(RELEASES)}")
    highest: dict[str, str] = {}
    features: dict[str, int] = {}
    for name in RELEASES[: RELEASES.index(found[1]) + 1]:
        highest |= dict(change.split("=") for change in _API_CHANGES[name].split())
        features.update(_FEATURE_CHANGES.get(name, {}))
    return Release(found[1], {key: int(highest.get(api.name, ABSENT)) for key, api in API_TABLE.items()}, features)
