package harness;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.metadata.BrokerState;

/** A node with the settings and the formatted directories that the test has prepared for a server in its own JVM. */
final class Node {
    final SharedServer shared;
    final KafkaConfig config;
    final int id;
    final MetadataLog metadata;
    /** The port of each listener, by its upper-case name. The ports stay the same when the node restarts. */
    private final Map<String, Integer> ports = new LinkedHashMap<>();
    private volatile NodeProcess process;
    private volatile boolean runsBroker;

    Node(SharedServer shared) {
        this.shared = shared;
        config = shared.brokerConfig();
        id = config.nodeId();
        metadata = new MetadataLog(this);
    }

    boolean hasRole(String role) {
        return list("process.roles").contains(role);
    }

    boolean isAlive() {
        return process != null && process.isAlive();
    }

    boolean isBrokerAlive() {
        return runsBroker && isAlive();
    }

    boolean isBrokerReady() {
        return isBrokerAlive() && process.isReady();
    }

    /** A broker that has stopped remains in SHUTTING_DOWN, as in Kafka. */
    BrokerState brokerState() {
        if (isBrokerReady()) return BrokerState.RUNNING;
        return process == null || isBrokerAlive() ? BrokerState.NOT_RUNNING : BrokerState.SHUTTING_DOWN;
    }

    /** Starts all roles of the node, unless they are running. */
    synchronized void start() throws Exception {
        if (isAlive() && runsBroker == hasRole("broker")) return;
        stop();
        run(hasRole("broker"));
    }

    /** Stops the broker. A combined node then restarts as a controller, because a process cannot drop a role. */
    synchronized void stopBroker() throws Exception {
        if (!isBrokerAlive()) {
            if (runsBroker) stop();
            return;
        }
        stop();
        if (hasRole("controller")) run(false);
    }

    void stop() throws IOException {
        if (process != null) process.stop();
    }

    void kill() throws IOException {
        if (process != null) process.kill();
    }

    private void run(boolean withBroker) throws Exception {
        if (process == null) QuorumFakes.writeDirectoryIds(this);
        runsBroker = withBroker;
        process = new NodeProcess(id, settings(withBroker));
        process.awaitReady();
    }

    int port(String listener) {
        Integer port = ports().get(listener.toUpperCase(Locale.ROOT));
        if (port == null) throw new org.apache.kafka.common.KafkaException("node " + id + " has no listener " + listener);
        return port;
    }

    /** Returns the port of the first listener, like Kafka's socket server of a controller. */
    int controllerPort() {
        return port(list("controller.listener.names").get(0));
    }

    /** Returns the names of the listeners of the broker role, or else of the controller role. */
    List<String> listeners(boolean broker) {
        return ports().keySet().stream().filter(name -> isControllerListener(name) != broker).toList();
    }

    /** Returns the security protocol of a listener. */
    String protocol(String listener) {
        return config.effectiveListenerSecurityProtocolMap()
            .get(org.apache.kafka.common.network.ListenerName.normalised(listener)).name;
    }

    private boolean isControllerListener(String name) {
        return list("controller.listener.names").stream().anyMatch(name::equalsIgnoreCase);
    }

    /** Takes over the ports that the test cluster has bound in advance, and chooses the others. */
    private Map<String, Integer> ports() {
        synchronized (ports) {
            for (String listener : ports.isEmpty() ? list("listeners") : List.<String>of()) {
                int port = Integer.parseInt(listener.substring(listener.lastIndexOf(':') + 1));
                if (port == 0) port = boundPort(name(listener));
                ports.put(name(listener), port);
            }
            return ports;
        }
    }

    private int boundPort(String listener) {
        try (ServerSocketChannel channel = shared.socketFactory().openServerSocket(listener, new InetSocketAddress(0), 1, -1)) {
            return channel.socket().getLocalPort();
        } catch (IOException error) {
            throw new java.io.UncheckedIOException(error);
        }
    }

    private static String name(String listener) {
        return listener.substring(0, listener.indexOf(':')).toUpperCase(Locale.ROOT);
    }

    private Properties settings(boolean withBroker) throws Exception {
        Properties settings = new Properties();
        config.originals().forEach((name, value) -> {
            if (value != null) settings.put(name, text(value));
        });
        for (String key : List.of("listeners", "advertised.listeners")) {
            List<String> listeners = new ArrayList<>();
            for (String listener : list(key)) {
                if (!withBroker && !isControllerListener(name(listener))) continue;
                Integer port = ports().get(name(listener));
                listeners.add(port == null ? listener : listener.replaceFirst(":0$", ":" + port));
            }
            if (listeners.isEmpty()) settings.remove(key);
            else settings.put(key, String.join(",", listeners));
        }
        // Without this setting, pykbroker advertises the address that a client has connected to, not the name `localhost`.
        String listeners = settings.getProperty("listeners", "");
        if (listeners.matches("([^,]+://localhost:\\d+,?)+")) settings.putIfAbsent("advertised.listeners", listeners);
        if (!withBroker) settings.put("process.roles", "controller");
        // A server in the test's JVM ignores the default log directory, which all nodes would share.
        if (!settings.containsKey("log.dir")) settings.putIfAbsent("log.dirs", config.metadataLogDir());
        // The settings may give port 0 for a voter. The test passes its real address separately.
        if (!list("controller.quorum.voters").isEmpty()) {
            settings.put("controller.quorum.voters", shared.controllerQuorumVotersFuture().get().entrySet().stream()
                .map(voter -> voter.getKey() + "@" + voter.getValue().getHostString() + ":" + voter.getValue().getPort())
                .collect(Collectors.joining(",")));
        }
        return settings;
    }

    private List<String> list(String setting) {
        Object value = config.originals().get(setting);
        if (value == null) return List.of();
        return java.util.Arrays.stream(text(value).split(",")).map(String::strip).filter(item -> !item.isEmpty()).toList();
    }

    private static String text(Object value) {
        if (value instanceof Password password) return password.value();
        if (value instanceof Class<?> type) return type.getName();
        if (value instanceof Collection<?> items) return items.stream().map(Node::text).collect(Collectors.joining(","));
        return value.toString();
    }
}
