package harness;

import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.File;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.BrokerRegistrationRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;
import org.apache.kafka.common.requests.BrokerRegistrationRequest;
import org.apache.kafka.common.requests.BrokerRegistrationResponse;
import org.apache.kafka.common.requests.IncrementalAlterConfigsRequest;
import org.apache.kafka.common.requests.IncrementalAlterConfigsResponse;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.BrokerRegistrationReply;
import org.apache.kafka.metadata.properties.PropertiesUtils;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.snapshot.FileRawSnapshotReader;
import org.apache.kafka.test.TestUtils;

/** Supplies the state of the controllers and of the metadata log. */
final class QuorumFakes {
    private static final long TIMEOUT_MS = 120_000;

    static void addToSharedServer(Fake fake, Node node) {
        fake.get("raftManager", () -> raftManager(node))
            // Tests skip a node without a loader, as a stopped one.
            .get("loader", () -> node.isAlive() ? new Fake().get("lastAppliedOffset", () -> node.metadata.image().offset()) : null);
    }

    static void addToController(Fake fake, Node node) {
        fake.get("controller", () -> controller(node))
            .get("registrationsPublisher", () -> new Fake().get("controllers", () -> node.metadata.image().cluster().controllers()));
        registerUncleanElections(node);
    }

    /** Writes the directory ids that a server in the test's JVM would use. The test's formatter may have chosen others. */
    static void writeDirectoryIds(Node node) throws IOException {
        for (var directory : node.shared.metaPropsEnsemble().logDirProps().entrySet()) {
            File file = new File(directory.getKey(), "meta.properties");
            if (file.exists()) PropertiesUtils.writePropertiesFile(directory.getValue().toProperties(), file.getPath(), false);
        }
    }

    /** Registers the controller's metric, which counts the unclean elections in its metadata log. */
    private static void registerUncleanElections(Node node) {
        MetricName name = KafkaYammerMetrics.getMetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec");
        Fake meter = new Fake().get("count", node.metadata::uncleanElections).run("stop", () -> {}).run("processWith", () -> {});
        KafkaYammerMetrics.defaultRegistry().removeMetric(name);
        try {
            var add = MetricsRegistry.class.getDeclaredMethod("getOrAdd", MetricName.class, Metric.class);
            add.setAccessible(true);
            add.invoke(KafkaYammerMetrics.defaultRegistry(), name, meter.mock(Meter.class));
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private static Fake controller(Node node) {
        return new Fake().as(QuorumController.class)
            .get("nodeId", () -> node.id)
            .get("isActive", () -> Requests.leadsQuorum(node))
            .get("curClaimEpoch", () -> Requests.leadsQuorum(node) ? Requests.quorumLeader(node).epoch() : -1)
            .get("findAllTopicIds", () -> CompletableFuture.completedFuture(topicIds(node)))
            .on("findTopicIds", arguments -> CompletableFuture.completedFuture(topicIds(node, (Collection<?>) arguments[1])))
            .on("incrementalAlterConfigs", arguments ->
                CompletableFuture.completedFuture(alterConfigs(node, arguments[1], (boolean) arguments[2])))
            .on("registerBroker", arguments ->
                CompletableFuture.completedFuture(register(node, (BrokerRegistrationRequestData) arguments[1])))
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

    private static Map<Object, ResultOrError<Uuid>> topicIds(Node node, Collection<?> names) throws IOException {
        Map<String, Uuid> ids = topicIds(node);
        Map<Object, ResultOrError<Uuid>> results = new HashMap<>();
        for (Object name : names) {
            results.put(name, ids.containsKey(name)
                ? ResultOrError.of(ids.get(name)) : ResultOrError.of(new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION)));
        }
        return results;
    }

    @SuppressWarnings("unchecked")
    private static Map<ConfigResource, ApiError> alterConfigs(Node node, Object changes, boolean validateOnly) throws IOException {
        Map<ConfigResource, Collection<AlterConfigOp>> operations = new HashMap<>();
        ((Map<ConfigResource, Map<String, Map.Entry<AlterConfigOp.OpType, String>>>) changes).forEach((resource, configs) ->
            operations.put(resource, configs.entrySet().stream().map(config -> new AlterConfigOp(
                new ConfigEntry(config.getKey(), config.getValue().getValue()), config.getValue().getKey())).toList()));
        var request = new IncrementalAlterConfigsRequest.Builder(operations.keySet(), operations, validateOnly);
        IncrementalAlterConfigsResponse response = Requests.sendToController(request.build(), node);
        return IncrementalAlterConfigsResponse.fromResponseData(response.data());
    }

    private static BrokerRegistrationReply register(Node node, BrokerRegistrationRequestData data) throws IOException {
        BrokerRegistrationResponse response = Requests.sendToController(new BrokerRegistrationRequest.Builder(data).build(), node);
        Errors.forCode(response.data().errorCode()).maybeThrow();
        return new BrokerRegistrationReply(response.data().brokerEpoch());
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
