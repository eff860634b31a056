package harness;

import java.io.IOException;
import java.net.Socket;
import java.util.Optional;
import java.util.OptionalInt;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.server.IntegrationTestUtils;

/** Reads the state of a node with Kafka's protocol. */
final class Requests {
    private static final int TIMEOUT_MS = 30_000;

    /**
     * Returns the last metadata offset that a broker has applied. ApiVersions has it as the epoch of the features, and
     * needs no SASL. The result is empty if the node is not a ready broker, or has only TLS listeners.
     */
    static Optional<Long> appliedOffset(Node node) throws IOException {
        Optional<String> listener = node.listeners(true).stream().filter(name -> node.protocol(name).endsWith("PLAINTEXT")).findFirst();
        if (listener.isEmpty() || !node.isBrokerReady()) return Optional.empty();
        try {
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

    /** Sends a request to the first listener of a broker that needs no authentication. */
    static <T extends AbstractResponse> T send(AbstractRequest request, Node node) throws IOException {
        String listener = node.listeners(true).stream().filter(name -> node.protocol(name).equals("PLAINTEXT")).findFirst()
            .orElseThrow(() -> Evidence.needsMemory("the state of a broker without a plaintext listener"));
        return send(request, node.port(listener));
    }

    private static <T extends AbstractResponse> T send(AbstractRequest request, int port) throws IOException {
        try (Socket socket = new Socket("localhost", port)) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.setTcpNoDelay(true);
            return IntegrationTestUtils.sendAndReceive(request, socket);
        }
    }
}
