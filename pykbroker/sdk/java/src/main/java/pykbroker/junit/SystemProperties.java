package pykbroker.junit;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Points system properties to the kit that is in use, as @EmbeddedKafka does, and restores them.
 *
 * <p>An owner is the unique id of a test or class. Its values hide those of the classes around it.
 */
final class SystemProperties {
    /** The owner for Spring's contexts, which start outside any test. Every other owner hides its values. */
    static final String SPRING = "";
    /** Kafka's clients reject this value and print it. It has no comma, because they would split it there. */
    private static final String AMBIGUOUS =
        "(@Pykbroker has several kits in parallel. Take the address from the Kit parameter or run the tests in turn)";
    private static final Map<String, Map<String, Object>> BY_OWNER = new HashMap<>();
    private static final Map<String, String> ORIGINALS = new HashMap<>();

    private SystemProperties() {
    }

    static Map<String, Object> of(Pykbroker annotation, Kit kit) {
        Map<String, Object> properties = new HashMap<>();
        Stream.of("spring.embedded.kafka.brokers", annotation.bootstrapServersProperty(),
                System.getProperty("spring.embedded.kafka.brokers.property", ""))
            .filter(name -> !name.isBlank()).forEach(name -> properties.put(name, kit.bootstrapServers()));
        properties.put("pykbroker.schema-registry-url", kit.schemaRegistryUrl());
        return properties;
    }

    static synchronized void set(String owner, Map<String, Object> properties) {
        BY_OWNER.computeIfAbsent(owner, _ -> new HashMap<>()).putAll(properties);
        properties.keySet().forEach(SystemProperties::update);
    }

    static synchronized void restore(String owner) {
        Map<String, Object> properties = BY_OWNER.remove(owner);
        if (properties != null) {
            properties.keySet().forEach(SystemProperties::update);
        }
    }

    private static void update(String name) {
        if (!ORIGINALS.containsKey(name)) {
            ORIGINALS.put(name, System.getProperty(name));
        }
        List<String> owners = BY_OWNER.keySet().stream().filter(id -> BY_OWNER.get(id).containsKey(name)).toList();
        List<Object> values = owners.stream()
            .filter(outer -> owners.stream().noneMatch(inner -> !inner.equals(outer) && inner.startsWith(outer)))
            .map(owner -> BY_OWNER.get(owner).get(name)).distinct().toList();
        Object value = values.isEmpty() ? ORIGINALS.remove(name) : values.size() == 1 ? values.getFirst() : AMBIGUOUS;
        System.getProperties().compute(name, (_, _) -> value);
    }
}
