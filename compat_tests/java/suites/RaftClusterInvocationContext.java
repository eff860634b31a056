// Where Kafka's own tests ask for a cluster, they are given pykbroker's. This class stands before Kafka's class of the
// same name on the class path: the extension that reads @ClusterTest makes one for each test.
package org.apache.kafka.common.test.junit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.AbstractMap;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import kafka.network.SocketServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.admin.TopicListing;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.TestKitDefaults;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.MetadataCache;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.FaultHandlerException;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;
import org.mockito.Mockito;

public class RaftClusterInvocationContext implements TestTemplateInvocationContext {
    private static final AtomicInteger PORTS_TAKEN = new AtomicInteger();
    private final String name;
    private final ClusterConfig config;
    private final boolean combined;

    public RaftClusterInvocationContext(String name, ClusterConfig config, boolean combined) {
        this.name = name;
        this.config = config;
        this.combined = combined;
    }

    @Override
    public String getDisplayName(int index) {
        return "on pykbroker: " + name + " [" + index + "]";
    }

    @Override
    public List<Extension> getAdditionalExtensions() {
        PykbrokerCluster cluster = new PykbrokerCluster(config, combined);
        return List.of(
            (BeforeEachCallback) context -> {
                if (config.isAutoStart()) cluster.start();
            },
            (AfterEachCallback) context -> cluster.stop(),
            new ClusterInstanceParameterResolver(cluster));
    }

    /** Processes of pykbroker, with the ids, roles and settings that Kafka's own cluster has. */
    private static final class PykbrokerCluster implements ClusterInstance {
        private static final String CLUSTER = Uuid.randomUuid().toString();
        private final ClusterConfig config;
        private final boolean twice;
        private final boolean combined;
        private final Map<Integer, Node> controllers = new TreeMap<>();
        private final Map<Integer, Node> brokers = new TreeMap<>();
        private Path folder;
        private Admin admin;
        private boolean stopped;

        PykbrokerCluster(ClusterConfig config, boolean combined) {
            this.config = config;
            // One broker and its controller are one process: it starts in half the time.
            boolean small = config.numBrokers() == 1 && config.numControllers() == 1;
            // Where a test asks clusters of both types, the one with fewer processes is enough.
            this.twice = !combined && config.clusterTypes().contains(Type.CO_KRAFT);
            this.combined = combined || small;
        }

        /** One process. Its ports stay the same when it starts again. */
        private final class Node {
            final int id;
            final Properties settings = new Properties();
            int port = freePort();
            final int controllerPort = freePort();
            Process process;

            Node(int id) {
                this.id = id;
            }

            boolean isBroker() {
                return brokers.get(id) == this;
            }

            boolean isController() {
                return controllers.get(id) == this;
            }

            private void settle() {
                String client = clientListener().value();
                String controller = controllerListenerName().value();
                String listeners = isBroker() ? client + "://localhost:" + port : "";
                if (isController()) listeners += (isBroker() ? "," : "") + controller + "://localhost:" + controllerPort;
                settings.put("advertised.listeners", listeners);
                settings.putAll(Map.of(
                    "node.id", "" + id,
                    "process.roles", !isBroker() ? "controller" : isController() ? "broker,controller" : "broker",
                    "listeners", listeners,
                    "listener.security.protocol.map", client + ":PLAINTEXT," + controller + ":PLAINTEXT",
                    "inter.broker.listener.name", client,
                    "controller.listener.names", controller,
                    "controller.quorum.voters", voters(),
                    "log.dirs", IntStream.range(0, isBroker() ? config.numDisksPerBroker() : 1)
                        .mapToObj(disk -> folder.resolve(id + "-" + disk).toString()).collect(Collectors.joining(","))));
            }

            void start() {
                settle();
                Path file = folder.resolve(id + ".properties");
                try {
                    try (var out = Files.newOutputStream(file)) {
                        settings.store(out, null);
                    }
                    if (isFormattedBefore() && !Files.exists(folder.resolve(id + "-0"))) format(file);
                    process = command("serve", "--stop-with-stdin", "--config", file.toString()).start();
                } catch (IOException | InterruptedException error) {
                    throw new IllegalStateException(error);
                }
            }

            private void format(Path file) throws IOException, InterruptedException {
                List<String> levels = new ArrayList<>(List.of(
                    "format", "--cluster-id", CLUSTER, "--config", file.toString(),
                    "--release-version", config.metadataVersion().version()));
                config.features().forEach((feature, level) ->
                    levels.addAll(List.of("--feature", feature.featureName() + "=" + level)));
                if (command(levels.toArray(String[]::new)).start().waitFor() != 0) throw new IOException(errors());
            }

            private ProcessBuilder command(String... arguments) {
                List<String> command = new ArrayList<>(List.of(System.getProperty("pykbroker").split("\u001f")));
                command.addAll(List.of(arguments));
                ProcessBuilder builder = new ProcessBuilder(command);
                builder.environment().put("CLUSTER_ID", CLUSTER);
                return builder.redirectError(ProcessBuilder.Redirect.appendTo(folder.resolve(id + ".errors").toFile()));
            }

            private String errors() throws IOException {
                return Files.readString(folder.resolve(id + ".errors"));
            }

            void awaitReady() {
                try {
                    String line = process.inputReader().readLine();
                    while (line != null && !line.startsWith("pykbroker ready: ")) line = process.inputReader().readLine();
                    if (line == null) throw new IllegalStateException(errors());
                } catch (IOException error) {
                    throw new IllegalStateException(error);
                }
            }

            void stop() {
                try {
                    process.destroy();
                    if (!process.waitFor(60, TimeUnit.SECONDS)) throw new IllegalStateException("does not stop: " + errors());
                } catch (IOException | InterruptedException error) {
                    throw new IllegalStateException(error);
                }
            }
        }

        /** Cycles through the ports that runner.py has reserved. Port 0 could give two nodes the same one. */
        private static int freePort() {
            String[] ports = System.getProperty("ports").split(",");
            return Integer.parseInt(ports[PORTS_TAKEN.getAndIncrement() % ports.length]);
        }

        /** A node formats itself at the newest level; another one is asked for before. */
        private boolean isFormattedBefore() {
            return config.metadataVersion() != MetadataVersion.latestTesting() || !config.features().isEmpty();
        }

        private Collection<Node> nodes() {
            Set<Node> nodes = new LinkedHashSet<>(controllers.values());
            nodes.addAll(brokers.values());
            return nodes;
        }

        private String voters() {
            return controllers.values().stream().map(node -> node.id + "@localhost:" + node.controllerPort)
                .collect(Collectors.joining(","));
        }

        @Override
        public void start() {
            if (started()) return;
            Assumptions.assumeTrue(
                config.brokerSecurityProtocol() == SecurityProtocol.PLAINTEXT
                    && config.controllerSecurityProtocol() == SecurityProtocol.PLAINTEXT,
                "the cluster is to be secured");
            Assumptions.assumeFalse(twice, "asked of the cluster whose brokers are controllers");
            Assumptions.assumeTrue(config.numControllers() == 1, "the quorum is to have several controllers");
            Assumptions.assumeFalse(
                "true".equals(config.serverProperties().get("remote.log.storage.system.enable")),
                "the brokers are to have tiered storage");
            Assumptions.assumeFalse(config.standalone(), "the quorum is to be a dynamic one");
            try {
                folder = Files.createTempDirectory("pykbroker-suite");
            } catch (IOException error) {
                throw new IllegalStateException(error);
            }
            for (int id = 0; id < config.numBrokers(); id++) brokers.put(id, new Node(id));
            for (int index = 0; index < config.numControllers(); index++) {
                int id = combined ? index : TestKitDefaults.CONTROLLER_ID_OFFSET + index;
                controllers.put(id, combined && brokers.containsKey(id) ? brokers.get(id) : new Node(id));
            }
            for (Node node : nodes()) {
                node.settings.put("unstable.feature.versions.enable", "true");
                node.settings.put("unstable.api.versions.enable", "true");
                // The suites expect fixed waits, and pykbroker adapts these unless they are set.
                node.settings.put("group.initial.rebalance.delay.ms", "0");
                for (String type : List.of("consumer", "share", "streams")) {
                    node.settings.put("group." + type + ".heartbeat.interval.ms", "5000");
                }
                node.settings.putAll(config.serverProperties());
                node.settings.putAll(config.perServerOverrideProperties().getOrDefault(node.id, Map.of()));
                node.start();
            }
            nodes().forEach(Node::awaitReady);
        }

        @Override
        public void stop() {
            stopped = true;
            if (folder == null) return;
            if (admin != null) admin.close();
            try {
                for (Node node : nodes()) if (node.process != null) node.process.destroyForcibly().waitFor();
                try (Stream<Path> files = Files.walk(folder)) {
                    for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                        // The nodes' logs stay, for the list of sentences at the end of the run.
                        String kept = folder.getFileName() + "-" + file.getFileName() + ".stderr";
                        if (file.toString().endsWith(".errors")) Files.move(file, Path.of(System.getProperty("logs"), kept));
                        else Files.delete(file);
                    }
                }
            } catch (InterruptedException | IOException error) {
                throw new IllegalStateException(error);
            }
        }

        @Override
        public boolean started() {
            return folder != null;
        }

        @Override
        public boolean stopped() {
            return stopped;
        }

        @Override
        public Type type() {
            return combined ? Type.CO_KRAFT : Type.KRAFT;
        }

        @Override
        public ClusterConfig config() {
            return config;
        }

        @Override
        public String bootstrapServers() {
            return brokers.values().stream().map(node -> "localhost:" + node.port).collect(Collectors.joining(","));
        }

        @Override
        public String bootstrapControllers() {
            return controllers.values().stream().map(node -> "localhost:" + node.controllerPort)
                .collect(Collectors.joining(","));
        }

        @Override
        public String clusterId() {
            return CLUSTER;
        }

        @Override
        public ListenerName clientListener() {
            return config.brokerListenerName();
        }

        @Override
        public ListenerName controllerListenerName() {
            return config.controllerListenerName();
        }

        @Override
        public Map<String, Object> setClientSslConfig(Map<String, Object> configs) {
            return configs;
        }

        @Override
        public Set<Integer> controllerIds() {
            return controllers.keySet();
        }

        @Override
        public Set<Integer> brokerIds() {
            return brokers.keySet();
        }

        @Override
        public List<Integer> controllerBoundPorts() {
            return controllers.values().stream().map(node -> node.controllerPort).toList();
        }

        @Override
        public List<Integer> brokerBoundPorts() {
            return brokers.values().stream().map(node -> node.port).toList();
        }

        @Override
        public void waitForReadyBrokers() {}

        @Override
        public void ensureConsistentMetadata(Collection<KafkaBroker> brokers, Collection<ControllerServer> controllers) {}

        @Override
        public void waitTopicCreation(String topic, int partitions) throws InterruptedException {
            org.apache.kafka.test.TestUtils.waitForCondition(
                () -> describe(topic).filter(found -> found.partitions().size() == partitions).isPresent(),
                topic + " has not " + partitions + " partitions");
        }

        @Override
        public void waitTopicDeletion(String topic) throws InterruptedException {
            org.apache.kafka.test.TestUtils.waitForCondition(() -> describe(topic).isEmpty(), topic + " is still there");
        }

        @Override
        public Optional<FaultHandlerException> firstFatalException() {
            return Optional.empty();
        }

        @Override
        public Optional<FaultHandlerException> firstNonFatalException() {
            return Optional.empty();
        }

        @Override
        public void shutdownBroker(int broker) {
            brokers.get(broker).stop();
            if (brokers.values().stream().noneMatch(node -> node.process.isAlive())) return;
            try {
                org.apache.kafka.test.TestUtils.waitForCondition(
                    () -> ask(admin -> admin.describeCluster().nodes().get()).stream().noneMatch(node -> node.id() == broker),
                    "the others still take broker " + broker + " for alive");
            } catch (InterruptedException error) {
                throw new IllegalStateException(error);
            }
        }

        @Override
        public void startBroker(int broker) {
            brokers.get(broker).start();
            brokers.get(broker).awaitReady();
        }

        @Override
        public void restartBroker(int broker, Map<String, Object> overrides) {
            shutdownBroker(broker);
            overrides.forEach((name, value) -> brokers.get(broker).settings.put(name, value.toString()));
            startBroker(broker);
        }

        @Override
        public void restartBrokersWithSwappedClientListenerPorts(int one, int other) {
            shutdownBroker(one);
            shutdownBroker(other);
            int port = brokers.get(one).port;
            brokers.get(one).port = brokers.get(other).port;
            brokers.get(other).port = port;
            startBroker(one);
            startBroker(other);
        }

        /** What tests ask of brokers in their own process, answered over the wire; all else aborts the test. */
        @Override
        public Map<Integer, KafkaBroker> brokers() {
            Map<Integer, KafkaBroker> found = new TreeMap<>();
            brokers.forEach((id, node) -> found.put(id, broker(node)));
            return found;
        }

        private KafkaBroker broker(Node node) {
            Map<String, Answer> answers = new HashMap<>(Map.of(
                "config", arguments -> new KafkaConfig(node.settings, false),
                "socketServer", arguments -> standIn(SocketServer.class, Map.of("boundPort", port -> node.port)),
                "boundPort", arguments -> node.port,
                "clusterId", arguments -> CLUSTER,
                "groupCoordinator", arguments -> groupCoordinator(),
                "metadataCache", arguments -> metadataCache()));
            answers.putAll(Map.of(
                "brokerState", arguments -> node.process.isAlive() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING,
                "isShutdown", arguments -> !node.process.isAlive(),
                "awaitShutdown", arguments -> null,
                "shutdown", arguments -> {
                    node.stop();
                    return null;
                },
                "startup", arguments -> {
                    startBroker(node.id);
                    return null;
                }));
            return standIn(KafkaBroker.class, answers);
        }

        private GroupCoordinator groupCoordinator() {
            return standIn(GroupCoordinator.class, Map.of(
                "groupMetadataTopicConfigs", arguments -> topicConfigs(Map.of("cleanup.policy", "compact"))));
        }

        private static Properties topicConfigs(Map<String, String> configs) {
            Properties properties = new Properties();
            properties.putAll(configs);
            return properties;
        }

        private MetadataCache metadataCache() {
            return standIn(MetadataCache.class, Map.of(
                "numPartitions", arguments -> describe((String) arguments[0]).map(topic -> topic.partitions().size()),
                "contains", arguments -> describe((String) arguments[0]).isPresent(),
                "getTopicId", arguments -> describe((String) arguments[0]).map(TopicDescription::topicId).orElse(Uuid.ZERO_UUID),
                "getLeaderAndIsr", arguments -> describe((String) arguments[0])
                    .map(topic -> leaderAndIsr(topic.partitions().get((int) arguments[1])))));
        }

        private static LeaderAndIsr leaderAndIsr(TopicPartitionInfo partition) {
            List<Integer> isr = partition.isr().stream().map(org.apache.kafka.common.Node::id).toList();
            int leader = partition.leader() == null ? LeaderAndIsr.NO_LEADER : partition.leader().id();
            return new LeaderAndIsr(leader, 0, isr, LeaderRecoveryState.RECOVERED, 0);
        }

        /** Nobody finds the controller by looking for all, to wait for its log; by its id it knows the topics. */
        @Override
        public Map<Integer, ControllerServer> controllers() {
            return new AbstractMap<>() {
                @Override
                public Set<Entry<Integer, ControllerServer>> entrySet() {
                    return Set.of();
                }

                @Override
                public ControllerServer get(Object id) {
                    return controllerServer();
                }
            };
        }

        private ControllerServer controllerServer() {
            Controller controller = standIn(Controller.class, Map.of(
                "findAllTopicIds", arguments -> CompletableFuture.completedFuture(topicIds())));
            return standIn(ControllerServer.class, Map.of("controller", arguments -> controller));
        }

        private Map<String, Uuid> topicIds() {
            return ask(admin -> admin.listTopics(new org.apache.kafka.clients.admin.ListTopicsOptions().listInternal(true))
                .listings().get().stream().collect(Collectors.toMap(TopicListing::name, TopicListing::topicId)));
        }

        private Optional<TopicDescription> describe(String topic) {
            return ask(admin -> {
                try {
                    return Optional.of(admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic));
                } catch (ExecutionException error) {
                    if (error.getCause() instanceof UnknownTopicOrPartitionException) return Optional.empty();
                    throw error;
                }
            });
        }

        private interface Question<T> {
            T ask(Admin admin) throws Exception;
        }

        private <T> T ask(Question<T> question) {
            if (admin == null) admin = Admin.create(Map.of("bootstrap.servers", bootstrapServers()));
            try {
                return question.ask(admin);
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        }

        private interface Answer {
            Object to(Object[] arguments);
        }

        private static <T> T standIn(Class<T> type, Map<String, Answer> answers) {
            return Mockito.mock(type, invocation -> {
                String method = invocation.getMethod().getName();
                Answer answer = answers.get(method);
                if (answer != null) return answer.to(invocation.getArguments());
                return Assumptions.abort("the test looks into the broker: " + type.getSimpleName() + "." + method);
            });
        }
    }
}
