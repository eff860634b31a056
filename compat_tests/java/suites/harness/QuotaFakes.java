package harness;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Supplies the quotas that a node enforces, and the throttling that they have caused. */
public final class QuotaFakes {
    private static final long SAMPLE_NANOS = 200_000_000;
    private static final long PAUSE_NANOS = 200_000;
    /** The quota of each of Kafka's groups of metrics. */
    private static final Map<String, String> CLIENT_QUOTAS =
        Map.of("Produce", "producer_byte_rate", "Fetch", "consumer_byte_rate", "Request", "request_percentage");
    private static final Map<String, String> REPLICATION_ROLES = Map.of("LeaderReplication", "leader", "FollowerReplication", "follower");

    static void addTo(Fake fake, Node node) {
        fake.get("quotaManagers", () -> quotaManagers(node))
            .get("metrics", () -> metrics(node))
            .get("socketServer", () -> new Fake()
                .on("boundPort", arguments -> node.port(((ListenerName) arguments[0]).value()))
                .get("config", () -> node.config)
                .on("connectionCount", arguments -> Probe.ask(node, "connection_count", host(arguments[0])).asInt())
                .get("connectionQuotas", () -> new Fake()
                    .on("maxConnectionsPerIpForIp", arguments -> Probe.ask(node, "connection_limit", host(arguments[0])).asInt())
                    .on("maxConnectionsPerIpOverrideForIp", arguments -> Probe.ask(node, "connection_override", host(arguments[0])).numberValue())
                    .on("connectionRateForIp",
                        arguments -> Probe.ask(node, "connection_rate", host(arguments[0])).asInt(Integer.MAX_VALUE))));
    }

    static Fake quotaManagers(Node node) {
        return new Fake()
            .get("produce", () -> clientQuota(node, "produce"))
            .get("fetch", () -> clientQuota(node, "fetch"))
            .get("request", () -> clientQuota(node, "request"))
            .get("controllerMutation", () -> clientQuota(node, "controller_mutation"))
            .get("leader", () -> replicationQuota(node, "leader"))
            .get("follower", () -> replicationQuota(node, "follower"))
            .get("alterLogDirs", () -> replicationQuota(node, "move"));
    }

    /** Tells the principal builders of stand_ins.py which principal a test has set. Rewriter adds the call. */
    public static void setPrincipal(KafkaPrincipal principal) throws IOException {
        Path folder = Path.of(System.getProperty("harness.logs"));
        Path written = Files.writeString(folder.resolve("principal.tmp"), principal.toString());
        Files.move(written, folder.resolve("principal.txt"), java.nio.file.StandardCopyOption.ATOMIC_MOVE);
    }

    private static String host(Object address) {
        return ((InetAddress) address).getHostAddress();
    }

    private static Fake clientQuota(Node node, String manager) {
        return new Fake()
            .on("quota", arguments -> {
                Object user = arguments[0] instanceof KafkaPrincipal principal ? principal.getName() : arguments[0];
                return Quota.upperBound(Probe.ask(node, "client_quota", manager, user, arguments[1]).asDouble(Long.MAX_VALUE));
            })
            // Tests only lock these sensors.
            .get("getOrCreateQuotaSensors", () -> new Fake().get("throttleTimeSensor", Fake::new).get("quotaSensor", Fake::new));
    }

    private static Fake replicationQuota(Node node, String role) {
        return new Fake()
            .get("upperBound", () -> Probe.ask(node, "replication_limit", role).asLong())
            .on("isThrottled", arguments -> {
                TopicPartition partition = (TopicPartition) arguments[0];
                return Probe.ask(node, "is_throttled", role, partition.topic(), partition.partition()).asBoolean();
            });
    }

    /** Supplies only metrics of quotas and of authentication. A test that looks for any other one needs Kafka's memory. */
    private static Fake metrics(Node node) {
        return new Fake()
            .get("metrics", () -> new Fake()
                .on("get", arguments -> metric(node, (MetricName) arguments[0]))
                .get("values", () -> SecurityFakes.authenticationMetrics(node)))
            .on("metricName", arguments -> {
                Object tags = arguments[arguments.length - 1];
                try (Metrics names = new Metrics()) {
                    String name = (String) arguments[0], group = (String) arguments[1];
                    if (tags instanceof String[] pairs) return names.metricName(name, group, "", pairs);
                    return new MetricName(name, group, "", tags instanceof Map ? cast(tags) : Map.of());
                }
            });
    }

    @SuppressWarnings("unchecked")
    private static Map<String, String> cast(Object tags) {
        return (Map<String, String>) tags;
    }

    private static KafkaMetric metric(Node node, MetricName name) {
        if (name.name().equals("request-time")) return null; // tests read it only for the text of a failure
        if (name.name().equals("throttle-time") && CLIENT_QUOTAS.containsKey(name.group())) {
            return metric(name, sampled(() -> throttleTime(node, name)));
        }
        if (name.name().equals("byte-rate") && REPLICATION_ROLES.containsKey(name.group())) {
            return metric(name, () -> Probe.ask(node, "replication_rate", REPLICATION_ROLES.get(name.group())).asDouble());
        }
        throw Evidence.needsMemory("the metric " + name.name());
    }

    static KafkaMetric metric(MetricName name, Callable<Double> value) {
        Measurable measurable = (config, now) -> {
            try {
                return value.call();
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        };
        return new KafkaMetric(new Object(), name, measurable, new MetricConfig(), Time.SYSTEM);
    }

    /** Reuses a value briefly. Tests read it in a busy loop, which would slow the node too much to reach a quota. */
    private static Callable<Double> sampled(Callable<Double> source) {
        return new Callable<>() {
            private Double value;
            private long readAt;

            @Override
            public Double call() throws Exception {
                if (value != null && System.nanoTime() - readAt < SAMPLE_NANOS) {
                    LockSupport.parkNanos(PAUSE_NANOS);
                } else {
                    value = source.call();
                    readAt = System.nanoTime();
                }
                return value;
            }
        };
    }

    /** Returns NaN if the client was never throttled. Also sets the histogram of the API, which tests read next. */
    private static double throttleTime(Node node, MetricName name) throws IOException {
        double time = Probe.ask(node, "throttle_time", CLIENT_QUOTAS.get(name.group()), name.tags().get("client-id")).asDouble(Double.NaN);
        String api = name.group().replace("Fetch", "FetchConsumer");
        var histogram = KafkaYammerMetrics.defaultRegistry().newHistogram(new com.yammer.metrics.core.MetricName(
            "kafka.network", "RequestMetrics", "ThrottleTimeMs", api,
            "kafka.network:type=RequestMetrics,name=ThrottleTimeMs,request=" + api), false);
        histogram.clear();
        if (time > 0) histogram.update((long) time);
        return time;
    }
}
