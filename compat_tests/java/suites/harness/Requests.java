package harness;

import java.io.IOException;
import java.net.Socket;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.DescribeLogDirsRequest;
import org.apache.kafka.common.requests.DescribeLogDirsResponse;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.server.IntegrationTestUtils;

/** Reads the state of a node with Kafka's protocol. */
final class Requests {
    private static final int TIMEOUT_MS = 30_000;

    /**
     * Returns the last metadata offset that a broker has applied. ApiVersions has it as the epoch of the features, and
     * needs no SASL. The result is empty if the node is not a ready broker, or is Apache Kafka with only TLS listeners.
     */
    static Optional<Long> appliedOffset(Node node) throws IOException {
        Optional<String> listener = node.listeners(true).stream().filter(name -> node.protocol(name).endsWith("PLAINTEXT")).findFirst();
        if (!node.isBrokerReady() || listener.isEmpty() && !Probe.reaches(node)) return Optional.empty();
        try {
            if (listener.isEmpty()) return Optional.of(Probe.ask(node, "applied_offset").asLong());
            ApiVersionsResponse response = send(new ApiVersionsRequest.Builder().build((short) 3), node.port(listener.get()));
            return Optional.of(response.data().finalizedFeaturesEpoch());
        } catch (IOException error) {
            if (node.isAlive()) throw error;
            return Optional.empty(); // another thread has stopped the node
        }
    }

    /** Returns the leader that a controller's election state file names. */
    static LeaderAndEpoch quorumLeader(Node node) throws IOException {
        java.io.File file = node.metadata.folder().resolve("quorum-state").toFile();
        if (!file.exists()) return LeaderAndEpoch.UNKNOWN;
        var state = new com.fasterxml.jackson.databind.ObjectMapper().readTree(file);
        int leader = state.get("leaderId").asInt();
        return new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), state.get("leaderEpoch").asInt());
    }

    /** Returns whether a controller is the active one. Only the leader accepts DescribeQuorum. */
    static boolean leadsQuorum(Node node) throws IOException {
        if (!node.isAlive() || !quorumLeader(node).isLeader(node.id)) return false;
        if (!node.protocol(node.listeners(false).get(0)).equals("PLAINTEXT")) return true;
        var request = DescribeQuorumRequest.singletonRequest(Topic.CLUSTER_METADATA_TOPIC_PARTITION);
        DescribeQuorumResponse response = send(new DescribeQuorumRequest.Builder(request).build(), node.controllerPort());
        return response.data().topics().stream().flatMap(topic -> topic.partitions().stream()).allMatch(partition -> partition.errorCode() == 0);
    }

    /** Returns the configs that a broker describes with a value. */
    static Map<String, String> configs(Node node, ConfigResource.Type type, String name) throws IOException {
        if (plaintextListener(node).isEmpty()) return Probe.configs(node, type, name);
        var resource = new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(type.id()).setResourceName(name).setConfigurationKeys(null);
        var request = new DescribeConfigsRequest.Builder(new DescribeConfigsRequestData().setResources(List.of(resource)));
        DescribeConfigsResponse response = send(request.build(), node);
        var result = response.data().results().get(0);
        Errors.forCode(result.errorCode()).maybeThrow();
        Map<String, String> configs = new HashMap<>();
        result.configs().stream().filter(config -> config.value() != null).forEach(config -> configs.put(config.name(), config.value()));
        return configs;
    }

    static boolean isOnline(Node node, String directory) throws IOException {
        DescribeLogDirsResponse response = send(new DescribeLogDirsRequest.Builder(new DescribeLogDirsRequestData()).build(), node);
        return response.data().results().stream().anyMatch(result -> result.logDir().equals(directory) && result.errorCode() == 0);
    }

    /** Returns an offset of a broker's own replica. A follower also responds, because of the replica id for debugging. */
    static long replicaOffset(Node node, TopicPartition partition, long timestamp) throws IOException {
        var wanted = new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(partition.partition()).setTimestamp(timestamp);
        var request = ListOffsetsRequest.Builder.forReplica((short) 7, ListOffsetsRequest.DEBUGGING_REPLICA_ID)
            .setTargetTimes(ListOffsetsRequest.toListOffsetsTopics(Map.of(partition, wanted)));
        ListOffsetsResponse response = send(request.build(), node);
        var result = response.topics().get(0).partitions().get(0);
        Errors.forCode(result.errorCode()).maybeThrow();
        return result.offset();
    }

    /** Returns the high watermark of a broker's own replica. */
    static long highWatermark(Node node, TopicPartition partition) throws IOException {
        long start = replicaOffset(node, partition, ListOffsetsRequest.EARLIEST_TIMESTAMP);
        var wanted = new FetchRequest.PartitionData(Uuid.ZERO_UUID, start, -1, 0, Optional.empty());
        short version = 12; // the last one with topic names
        var request = new FetchRequest.Builder(version, version, FetchRequest.DEBUGGING_CONSUMER_ID, -1, 0, 0, Map.of(partition, wanted));
        FetchResponse response = send(request.build(), node);
        var result = response.data().responses().get(0).partitions().get(0);
        Errors.forCode(result.errorCode()).maybeThrow();
        return result.highWatermark();
    }

    static <T extends AbstractResponse> T sendToController(AbstractRequest request, Node node) throws IOException {
        if (!node.protocol(node.listeners(false).get(0)).equals("PLAINTEXT")) {
            throw Evidence.needsMemory("the state of a controller without a plaintext listener");
        }
        return send(request, node.controllerPort());
    }

    /** Sends a request to the first listener of a broker that needs no authentication. */
    static <T extends AbstractResponse> T send(AbstractRequest request, Node node) throws IOException {
        String listener = plaintextListener(node).orElseThrow(() -> Evidence.needsMemory("the state of a broker without a plaintext listener"));
        return send(request, node.port(listener));
    }

    private static Optional<String> plaintextListener(Node node) {
        return node.listeners(true).stream().filter(name -> node.protocol(name).equals("PLAINTEXT")).findFirst();
    }

    private static <T extends AbstractResponse> T send(AbstractRequest request, int port) throws IOException {
        try (Socket socket = new Socket("localhost", port)) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.setTcpNoDelay(true);
            return IntegrationTestUtils.sendAndReceive(request, socket);
        }
    }
}
