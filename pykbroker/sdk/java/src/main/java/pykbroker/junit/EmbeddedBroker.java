package pykbroker.junit;

import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.AopUtils;
import org.springframework.util.ReflectionUtils;

/**
 * The methods of Spring's EmbeddedKafkaBroker, for a kit.
 *
 * <p>A project may lack that interface, because spring-kafka-test is optional. So a proxy of the interface calls the
 * method here that has the same signature.
 */
final class EmbeddedBroker {
    private static final Duration ASSIGNMENT_TIMEOUT = Duration.ofSeconds(60);

    private final Kit kit;
    private final KitOptions options;
    private final Set<String> topics = ConcurrentHashMap.newKeySet();

    private EmbeddedBroker(Kit kit, KitOptions options) {
        this.kit = kit;
        this.options = options;
        topics.addAll(options.topics);
        topics.addAll(kit.ofProject("topics"));
    }

    static Object create(Class<?> type, Kit kit, KitOptions options) {
        var factory = new ProxyFactory();
        factory.addInterface(type);
        factory.setOpaque(true);
        factory.addAdvice((MethodInterceptor) new EmbeddedBroker(kit, options)::invoke);
        return factory.getProxy(type.getClassLoader());
    }

    private Object invoke(MethodInvocation call) throws Throwable {
        Method called = call.getMethod();
        Method own = ReflectionUtils.findMethod(getClass(), called.getName(), called.getParameterTypes());
        if (own == null) {
            throw new UnsupportedOperationException("@Pykbroker does not support EmbeddedKafkaBroker."
                + called.getName() + "(). Configure the broker in the annotation, and control it through Kit.call().");
        }
        return AopUtils.invokeJoinpointUsingReflection(this, own, call.getArguments());
    }

    String getBrokersAsString() {
        return kit.bootstrapServers();
    }

    int getPartitionsPerTopic() {
        return options.partitionsPerTopic();
    }

    Set<String> getTopics() {
        return new HashSet<>(topics);
    }

    void destroy() {
        kit.call("stop");
    }

    void afterPropertiesSet() {
        kit.call("start");
    }

    private AdminClient admin() {
        return AdminClient.create(
            options.users.isEmpty() ? Map.of("bootstrap.servers", kit.bootstrapServers()) : firstUserSettings());
    }

    /** Returns the settings that authenticate a Java client as the first user. The kit's own are for librdkafka. */
    private Map<String, Object> firstUserSettings() {
        var config = (Map<?, ?>) kit.call("client_config", Map.of("user", options.users.keySet().iterator().next()));
        Map<String, Object> settings = new HashMap<>();
        Stream.of("bootstrap.servers", "security.protocol", "sasl.mechanism")
            .forEach(name -> settings.put(name, config.get(name)));
        String module = config.get("sasl.mechanism").equals("PLAIN") ? "plain.Plain" : "scram.Scram";
        settings.put("sasl.jaas.config", "org.apache.kafka.common.security." + module + "LoginModule required username="
            + quoted(config.get("sasl.username")) + " password=" + quoted(config.get("sasl.password")) + ";");
        return settings;
    }

    private static String quoted(Object text) {
        return '"' + text.toString().replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }

    void addTopics(String... names) {
        List<String> declared = kit.ofProject("topics").stream().filter(kit.topics()::contains).toList();
        addTopics(newTopics(Stream.of(names).filter(name -> !declared.contains(name)).toArray(String[]::new)));
    }

    void addTopics(NewTopic... added) {
        addTopicsWithResults(added).forEach((name, error) -> {
            if (error != null) {
                throw new KafkaException("Cannot create topic " + name + ": " + error.getMessage(), error);
            }
        });
    }

    Map<String, Exception> addTopicsWithResults(String... names) {
        return addTopicsWithResults(newTopics(names));
    }

    /** Returns the error of each topic, or null for a topic that was created. */
    Map<String, Exception> addTopicsWithResults(NewTopic... added) {
        Map<String, Exception> errors = new HashMap<>();
        try (AdminClient admin = admin()) {
            admin.createTopics(List.of(added)).values().forEach((name, creation) -> {
                topics.add(name); // also if it exists already, so that the consumeFrom methods accept it
                try {
                    creation.get(options.adminTimeout, TimeUnit.SECONDS);
                    errors.put(name, null);
                } catch (ExecutionException | TimeoutException error) {
                    errors.put(name, error);
                } catch (InterruptedException error) {
                    Thread.currentThread().interrupt();
                    errors.put(name, error);
                }
            });
        }
        return errors;
    }

    private NewTopic[] newTopics(String... names) {
        return Stream.of(names).distinct()
            .map(name -> new NewTopic(name, getPartitionsPerTopic(), (short) options.brokers)).toArray(NewTopic[]::new);
    }

    void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer) {
        subscribe(consumer, false, getTopics());
    }

    void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd) {
        subscribe(consumer, seekToEnd, getTopics());
    }

    void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, String topic) {
        subscribe(consumer, false, List.of(topic));
    }

    void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, boolean seekToEnd, String topic) {
        subscribe(consumer, seekToEnd, List.of(topic));
    }

    void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, String... names) {
        subscribe(consumer, false, List.of(names));
    }

    void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd, String... names) {
        subscribe(consumer, seekToEnd, List.of(names));
    }

    /** Returns when the consumer has its partitions, and is at their beginning or their end. */
    private void subscribe(Consumer<?, ?> consumer, boolean seekToEnd, Collection<String> names) {
        if (names.isEmpty() || !topics.containsAll(names)) {
            throw new IllegalStateException("Cannot consume from " + names + ", because the embedded topics are "
                + topics + ". List the topics in @Pykbroker, or call addTopics().");
        }
        var assigned = new Assignment();
        consumer.subscribe(names, assigned);
        long start = System.nanoTime();
        while (!assigned.isDone) {
            if (System.nanoTime() - start > ASSIGNMENT_TIMEOUT.toNanos()) {
                throw new IllegalStateException("The consumer got no partitions of " + names + ": "
                    + kit.call("reasons"));
            }
            consumer.poll(Duration.ofMillis(20));
        }
        if (seekToEnd) {
            consumer.seekToEnd(consumer.assignment());
            consumer.assignment().forEach(consumer::position); // a seek is lazy, and would skip later records
        } else {
            consumer.seekToBeginning(consumer.assignment());
        }
    }

    private static final class Assignment implements ConsumerRebalanceListener {
        private boolean isDone;

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            isDone = true;
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            isDone = false;
        }
    }

    @Override
    public String toString() {
        return kit.toString();
    }
}
