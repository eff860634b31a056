package harness;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.SharedServer;
import net.bytebuddy.implementation.bind.annotation.AllArguments;
import net.bytebuddy.implementation.bind.annotation.Origin;
import net.bytebuddy.implementation.bind.annotation.RuntimeType;
import net.bytebuddy.implementation.bind.annotation.SuperCall;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.test.KafkaClusterTestKit;
import org.apache.kafka.metadata.util.BatchFileWriter;

/** Connects each server object of a test with its node, and supplies the methods of its lifecycle. */
public final class Servers {
    /** The methods that log, or return what the constructor was given. */
    private static final Set<String> UNCHANGED = Set.of(
        "sharedServer", "config", "time", "clusterId", "configSchema", "bootstrapMetadata", "socketServerFirstBoundPortFuture",
        "logger", "loggerName", "logIdent", "msgWithLogIdent", "trace", "debug", "info", "warn", "error", "fatal");
    private static final Map<SharedServer, Node> NODES = new IdentityHashMap<>();
    private static final Map<Object, Fake> FAKES = new IdentityHashMap<>();

    /** Receives the calls of the classes that Rewriter has changed. */
    public static final class Calls {
        @RuntimeType
        public static Object call(
            @This Object server, @Origin Method method, @AllArguments Object[] arguments, @SuperCall Callable<?> original
        ) throws Throwable {
            if (isConstructing(server)) return original.call();
            Fake fake = fake(server);
            if (!fake.has(method.getName()) && UNCHANGED.contains(method.getName())) return original.call();
            return fake.call(method, arguments);
        }
    }

    private static boolean isConstructing(Object server) {
        synchronized (FAKES) {
            if (FAKES.containsKey(server)) return false;
        }
        return StackWalker.getInstance().walk(frames -> frames.anyMatch(
            frame -> frame.getMethodName().equals("<init>") && frame.getClassName().equals(server.getClass().getName())));
    }

    private static Fake fake(Object server) {
        synchronized (FAKES) {
            if (!FAKES.containsKey(server)) {
                // The empty entry lets the next lines call the server's unchanged methods.
                Fake fake = new Fake();
                FAKES.put(server, fake);
                if (server instanceof BrokerServer broker) broker(fake, node(broker.sharedServer()));
                else if (server instanceof ControllerServer controller) controller(fake, controller);
                else QuorumFakes.addToSharedServer(fake, node((SharedServer) server));
            }
            return FAKES.get(server);
        }
    }

    private static Node node(SharedServer shared) {
        synchronized (FAKES) {
            return NODES.computeIfAbsent(shared, Node::new);
        }
    }

    /** Returns the running nodes that belong to the same cluster as `node`, including itself. */
    static java.util.List<Node> peers(Node node) {
        synchronized (FAKES) {
            return NODES.values().stream()
                .filter(peer -> peer.shared.clusterId().equals(node.shared.clusterId()) && peer.isAlive()).toList();
        }
    }

    private static void broker(Fake fake, Node node) {
        fake.run("startup", node::start)
            .run("shutdown", node::stopBroker)
            .get("isShutdown", () -> !node.isBrokerAlive())
            .get("brokerState", node::brokerState)
            .on("boundPort", arguments -> node.port(((ListenerName) arguments[0]).value()));
        server(fake, node);
        BrokerFakes.addTo(fake, node);
        ReplicaFakes.addTo(fake, node);
    }

    private static void controller(Fake fake, ControllerServer controller) {
        Node node = node(controller.sharedServer());
        fake.run("shutdown", node::stop).run("startup", () -> {
            controller.socketServerFirstBoundPortFuture().complete(node.controllerPort());
            storeBootstrapRecords(controller, node);
            node.start();
        });
        server(fake, node);
        QuorumFakes.addToController(fake, node);
    }

    /** Replaces the formatter's file, because Kafka 4.3's test cluster passes a test's feature levels only in memory. */
    private static void storeBootstrapRecords(ControllerServer controller, Node node) throws IOException {
        Path file = Path.of(node.config.metadataLogDir(), "bootstrap.checkpoint");
        if (!Files.deleteIfExists(file)) return;
        try (BatchFileWriter writer = BatchFileWriter.open(file)) {
            writer.append(controller.bootstrapMetadata().records());
        }
    }

    private static void server(Fake fake, Node node) {
        fake.run("awaitShutdown", () -> {})
            .get("metadataCache", () -> new Fake().otherwise(node.metadata::cache))
            .get("raftManager", () -> QuorumFakes.raftManager(node));
        SecurityFakes.addTo(fake, node);
    }

    public static void kill(KafkaClusterTestKit kit) {
        try {
            for (BrokerServer broker : kit.brokers().values()) node(broker.sharedServer()).kill();
            for (ControllerServer controller : kit.controllers().values()) node(controller.sharedServer()).kill();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** Kills the nodes that a test class has left running, and releases all server objects. */
    static void clear() throws IOException {
        for (NodeProcess process : Evidence.RUNNING) process.kill();
        synchronized (FAKES) {
            FAKES.clear();
            NODES.clear();
        }
    }
}
