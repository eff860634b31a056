"""Runs a selection of Apache Kafka's own tests against pykbroker. `tools/dev.py suites` runs all of them.

The selection leaves out tests that depend on timing, because other jobs share the machine.
"""

import pytest

from compat_tests.java.suites.build import select_tests
from compat_tests.java.suites.runner import run
from compat_tests.suites import expected
from compat_tests.suites.__main__ import JAVA, suite_of
from compat_tests.suites.results import PASSED

# With assignment batching, a delay of one second changes the epochs that a test sees. This variant disables it.
UNTIMED = "$WithAssignmentBatchingDisabledTest"
REQUESTS = (
    "ApiVersionsRequestTest",
    "ConsumerGroupDescribeRequestTest",
    f"ConsumerGroupHeartbeatRequestTest{UNTIMED}",
    "DeleteGroupsRequestTest",
    "DescribeGroupsRequestTest",
    "HeartbeatRequestTest",
    "JoinGroupRequestTest",
    "LeaveGroupRequestTest",
    "ListGroupsRequestTest",
    "OffsetCommitRequestTest",
    "OffsetDeleteRequestTest",
    "OffsetFetchRequestTest",
    "ShareFetchAcknowledgeRequestTest",
    "ShareGroupDescribeRequestTest",
    f"ShareGroupHeartbeatRequestTest{UNTIMED}",
    "StreamsGroupDescribeRequestTest",
    f"StreamsGroupHeartbeatRequestTest{UNTIMED}",
    "StreamsGroupTopologyDescriptionNoPluginRequestTest",
    "SyncGroupRequestTest",
    "TxnOffsetCommitRequestTest",
    "WriteTxnMarkersRequestTest",
)
TOOLS = ("ClusterToolTest", "DeleteRecordsCommandTest", "GetOffsetShellTest#testTopicPartitions*", "GroupsCommandTest")
# testDescribeQuorumRequestToControllers is left to `dev.py suites`, because it has a race. If Java's admin client asks
# for the controllers during the election, it gets no active one, and does not ask again before its call times out.
QUORUM = (
    "KRaftClusterTest#testControllerFailover",
    "ReconfigurableQuorumIntegrationTest#testNewVoterAutoRemovesAndAdds",
    "ReconfigurableQuorumIntegrationTest#testRemoveAndAddVoterWithValidClusterId",
)
# Each of these has failed on pykbroker.
FAULTS_FOUND = (
    "AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequest",
    "AutoTopicCreationTest",
    "CordonedLogDirsIntegrationTest#testFeatureNotEnabled",
    "CordonedLogDirsIntegrationTest#testUpdateCordonedDirsViaController",
    "DelegationTokenEndToEndAuthorizationTest#testNoGroupAcl",
    "DescribeProducersWithBrokerIdTest",
    "DescribeQuorumRequestTest",
    "DynamicBrokerReconfigurationTest#testKeyStoreAlter",
    "DynamicConnectionQuotaTest#testDynamicIpConnectionRateQuota",
    "FeatureCommandTest#testUpgradeWithReleaseVersion",
    "PlaintextAdminIntegrationTest#testDescribeAndAlterConfigs",
    "PlaintextAdminIntegrationTest#testGroupConfigEvaluatedAfterBrokerRestart",
    "PlaintextAdminIntegrationTest#testListTransactions",
    "PlaintextConsumerPollTest#runClassicConsumerMultiConsumerSessionTimeoutTest",
    "PlaintextConsumerTest#testClassicConsumerCoordinatorFailover",
    "RequestQuotaTest#testUnauthorizedThrottle",
    "UserScramCredentialsCommandTest#testUserScramCredentialsRequests",
    "kafka.api.ClientIdQuotaTest#testProducerConsumerOverrideUnthrottled",
)
STREAMS = ("InternalTopicIntegrationTest#shouldCompactTopicsForKeyValueStoreChangelogs",)
IN_CI = ("ApiVersionsRequestTest", "JoinGroupRequestTest", "TxnOffsetCommitRequestTest")
PATTERNS = [
    pytest.param(pattern, marks=[] if pattern in IN_CI else [pytest.mark.full])
    for pattern in (*REQUESTS, *TOOLS, *QUORUM, *FAULTS_FOUND, *STREAMS)
]
ENTRIES = expected.read()

# The first test waits for all that are selected.
pytestmark = [
    pytest.mark.java,
    pytest.mark.own_broker,
    pytest.mark.since_4_4,
    pytest.mark.linux,
    pytest.mark.timeout(3600),
]


@pytest.fixture(scope="module")
def results(request, tmp_path_factory):
    """Runs the selected tests that are not in expected.txt, and returns their results."""
    items = [item for item in request.session.items if item.path == request.path and "results" in item.fixturenames]
    tests = select_tests([item.callspec.params["pattern"] for item in items])
    due = {test: jars for test, jars in tests.items() if not expected.entry_for(test, ENTRIES)}
    return list(run(due, tmp_path_factory.mktemp("suites")))


@pytest.mark.parametrize("pattern", PATTERNS)
def test_kafkas_tests_pass(pattern, results):
    selected = [result for result in results if expected.matches(result.test, pattern)]
    failures = [f"{each.test}: {each.outcome}: {each.reason}" for each in selected if each.outcome != PASSED]
    assert selected
    assert not failures, "\n".join(failures)


@pytest.mark.full
def test_every_expected_failure_names_a_test():
    tests = select_tests(["*"])
    entries = [entry for entry in ENTRIES if suite_of(entry.pattern) == JAVA]  # a Go suite's run checks its own
    assert entries
    assert [entry for entry in entries if not any(expected.matches(test, entry.pattern) for test in tests)] == []
