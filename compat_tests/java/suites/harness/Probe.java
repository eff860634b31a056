package harness;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.kafka.common.config.ConfigResource;

/** Reads the state of a pykbroker node that no request shows. probe.py has the queries. */
final class Probe {
    private static final ObjectMapper JSON = new ObjectMapper();

    /** Returns false for a stopped node, and for a node of Apache Kafka. */
    static boolean reaches(Node node) {
        return node.isAlive() && Files.exists(socket(node));
    }

    /** Takes the name of a query and its arguments. */
    static JsonNode ask(Node node, Object... query) throws IOException {
        if (!reaches(node)) throw Evidence.needsMemory(query[0] + " of a node without a probe");
        try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(socket(node)))) {
            channel.write(ByteBuffer.wrap(JSON.writeValueAsBytes(query)));
            channel.shutdownOutput();
            return JSON.readValue(Channels.newInputStream(channel).readAllBytes(), JsonNode.class);
        }
    }

    /** Returns the configs that a broker describes with a value. */
    static Map<String, String> configs(Node node, ConfigResource.Type type, String name) throws IOException {
        return JSON.convertValue(ask(node, "configs", type.id(), name), new TypeReference<Map<String, String>>() {});
    }

    private static Path socket(Node node) {
        int port = node.listeners(false).stream().mapToInt(node::port).min().orElse(Integer.MAX_VALUE);
        if (node.isBrokerAlive()) port = node.listeners(true).stream().mapToInt(node::port).reduce(port, Math::min);
        return Path.of(System.getProperty("harness.nodeServer")).resolveSibling(Integer.toString(port));
    }
}
