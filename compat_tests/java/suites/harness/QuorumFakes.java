package harness;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.snapshot.FileRawSnapshotReader;
import org.apache.kafka.test.TestUtils;

/** Supplies the state of the controllers and of the metadata log. */
final class QuorumFakes {
    private static final long TIMEOUT_MS = 120_000;

    static void addToSharedServer(Fake fake, Node node) {
        fake.get("raftManager", () -> raftManager(node))
            .get("loader", () -> new Fake().get("lastAppliedOffset", () -> node.metadata.image().offset()));
    }

    static void addToController(Fake fake, Node node) {
        fake.get("controller", () -> controller(node))
            .get("registrationsPublisher", () -> new Fake().get("controllers", () -> node.metadata.image().cluster().controllers()));
    }

    private static Fake controller(Node node) {
        return new Fake().as(QuorumController.class)
            .get("nodeId", () -> node.id)
            .get("isActive", () -> Requests.leadsQuorum(node))
            .get("curClaimEpoch", () -> Requests.leadsQuorum(node) ? Requests.quorumLeader(node).epoch() : -1)
            .get("findAllTopicIds", () -> CompletableFuture.completedFuture(topicIds(node)))
            .on("waitForReadyBrokers", arguments -> {
                TestUtils.waitForCondition(
                    () -> node.metadata.image().cluster().brokers().size() >= (int) arguments[0], TIMEOUT_MS, "too few brokers");
                return CompletableFuture.completedFuture(null);
            });
    }

    private static Map<String, Uuid> topicIds(Node node) throws IOException {
        Map<String, Uuid> ids = new HashMap<>();
        node.metadata.image().topics().topicsByName().forEach((name, topic) -> ids.put(name, topic.id()));
        return ids;
    }

    /** A test cannot stop only the Raft layer of a process, so both `shutdown` methods stop the whole node. */
    static Fake raftManager(Node node) {
        return new Fake()
            .run("shutdown", node::stop)
            .get("client", () -> new Fake().as(KafkaRaftClient.class)
                .run("shutdown", node::stop)
                .get("leaderAndEpoch", () -> Requests.quorumLeader(node)))
            .get("raftLog", () -> new Fake()
                .get("endOffset", () -> new LogOffsetMetadata(node.metadata.endOffset()))
                .get("latestSnapshotId", node.metadata::latestSnapshotId)
                .get("latestSnapshot", () -> node.metadata.latestSnapshotId()
                    .map(id -> FileRawSnapshotReader.open(node.metadata.folder(), id))));
    }
}
