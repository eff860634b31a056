package pykbroker.junit;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Translates the annotation into the arguments of POST /api/kits. The broker validates the settings. */
final class KitOptions {
    private static final Pattern LISTENER =
        Pattern.compile("([\\w-]+)://(?:localhost|127\\.0\\.0\\.1|0\\.0\\.0\\.0|):(\\d{1,5})");

    final List<String> topics;
    final int brokers;
    /** The partitions of the listed topics, or -1 for the broker's default. */
    final int partitions;
    final int adminTimeout;
    /** The passwords by name. They keep their order, because the first user is the super user. */
    final Map<String, String> users = new LinkedHashMap<>();
    private final Map<String, String> settings = new TreeMap<>();
    /** The attribute that has given each setting. */
    private final Map<String, String> attributes = new HashMap<>();
    private final String version;
    private final boolean kafkaTiming;
    private final boolean partitionsAreDefault;
    private final String project;
    private final boolean noProject;
    private final boolean projectRecords;
    private final String snapshot;
    private int port;

    /** Reads the annotation of a test that has no Spring context. */
    KitOptions(Pykbroker annotation, ClassLoader loader) {
        this(annotation, -1, UnaryOperator.identity(), readFile(annotation.brokerPropertiesLocation(), loader));
    }

    /** Reads the annotation. {@code resolve} replaces placeholders, and {@code defaults} holds further settings. */
    KitOptions(Pykbroker annotation, int defaultPartitions, UnaryOperator<String> resolve, Properties defaults) {
        topics = Stream.of(annotation.topics()).map(resolve).distinct().toList();
        partitions = annotation.partitions() == -1 ? defaultPartitions : annotation.partitions();
        adminTimeout = annotation.adminTimeout();
        version = resolve.apply(annotation.version());
        kafkaTiming = annotation.kafkaTiming();
        partitionsAreDefault = annotation.partitions() == -1;
        project = resolve.apply(annotation.project());
        noProject = annotation.noProject();
        projectRecords = annotation.projectRecords();
        snapshot = resolve.apply(annotation.snapshot());
        if (noProject && !project.isEmpty()) {
            throw invalid("project and noProject exclude each other. Give only one of them");
        }
        int[] counts = IntStream.of(annotation.brokers(), annotation.count(), annotation.value())
            .filter(count -> count != 1).distinct().toArray();
        if (counts.length > 1) {
            throw invalid("brokers, count and value mean the same, but differ. Give only one of them");
        }
        brokers = counts.length == 0 ? 1 : counts[0];
        Stream.of(annotation.users()).map(resolve).forEach(this::readUser);

        defaults.forEach((name, value) -> put("brokerPropertiesLocation", name, resolve.apply((String) value)));
        Stream.of(annotation.brokerProperties()).map(resolve).forEach(line -> readSetting("brokerProperties", line));
        Stream.of(annotation.settings()).map(resolve).forEach(line -> readSetting("settings", line));
        settings.keySet().removeAll(List.of("log.dir", "log.dirs")); // a kit always has a new temporary directory
        if (brokers > 1) {
            settings.putIfAbsent("default.replication.factor", Integer.toString(brokers)); // as in @EmbeddedKafka
        }
        readPorts(annotation.ports());
        readListeners("listeners");
        readListeners("advertised.listeners");
        String oldPort = settings.remove("port"); // as in Kafka, listeners take precedence
        if (oldPort != null && port == 0) {
            if (!oldPort.matches("\\d{1,5}")) {
                throw invalid("port=" + oldPort + " is not a port number");
            }
            port = Integer.parseInt(oldPort);
        }
    }

    Kit start(String test) {
        Map<String, Object> arguments = new HashMap<>(Map.of("brokers", brokers, "port", port, "settings", settings));
        arguments.put("topics", topics);
        if (!users.isEmpty()) {
            arguments.put("users", users);
        }
        if (!version.isEmpty()) {
            arguments.put("version", version);
        }
        if (kafkaTiming) {
            arguments.put("kafka_timing", true);
        }
        if (noProject) {
            arguments.put("project", false);
        } else if (!project.isEmpty()) {
            arguments.put("project", project);
        }
        if (!projectRecords) {
            arguments.put("project_records", false);
        }
        if (!snapshot.isEmpty()) {
            arguments.put("snapshot", snapshot);
            arguments.remove("brokers", 1); // the snapshot's number is the default
        }
        if (partitions != -1 && partitionsAreDefault) {
            arguments.put("partitions_are_default", true);
        }
        if (partitions != -1 && settings.containsKey("num.partitions")) { // which then applies only to other topics
            Map<String, Integer> counts = new TreeMap<>();
            topics.forEach(topic -> counts.put(topic, partitions));
            arguments.put("topics", counts);
        } else if (partitions != -1) {
            arguments.put("partitions", partitions);
        }
        try {
            return Kit.start(test, arguments);
        } catch (PykbrokerException error) {
            throw withAdvice(error);
        }
    }

    private PykbrokerException withAdvice(PykbrokerException error) {
        String message = error.getMessage();
        if (error.status() == 409 && port != 0) {
            return new PykbrokerException("@Pykbroker: " + message + ". Remove the fixed port " + port + ", or add"
                + " @DirtiesContext to the Spring tests that use it, because a cached context keeps its kit", 409);
        }
        return Stream.of(message.split("[^\\w.-]+")).map(attributes::get)
            .filter(attribute -> attribute != null && error.status() == 400).findFirst()
            .map(attribute -> new PykbrokerException("@Pykbroker(" + attribute + "): " + message, 400)).orElse(error);
    }

    /** Returns the partitions that the listed topics have. */
    int partitionsPerTopic() {
        return partitions == -1 ? Integer.parseInt(settings.getOrDefault("num.partitions", "1")) : partitions;
    }

    /** Reads a location as Spring does, which may be absent: without a prefix, it is on the class path. */
    private static Properties readFile(String location, ClassLoader loader) {
        var file = new Properties();
        if (location.isBlank()) {
            return file;
        }
        try (InputStream stream = location.startsWith("file:") ? new FileInputStream(location.split(":", 2)[1])
                : loader.getResourceAsStream(location.replaceFirst("^(classpath:)?/?", ""))) {
            if (stream == null) {
                throw invalid("brokerPropertiesLocation " + location + " is not on the class path");
            }
            file.load(stream);
        } catch (IOException error) {
            throw new UncheckedIOException("@Pykbroker: cannot read brokerPropertiesLocation " + location, error);
        }
        return file;
    }

    private void put(String attribute, Object name, String value) {
        settings.put((String) name, value.strip());
        attributes.put((String) name, attribute);
    }

    private void readSetting(String attribute, String line) {
        var parsed = new Properties();
        try {
            parsed.load(new StringReader(line));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        parsed.forEach((name, value) -> put(attribute, name, (String) value));
    }

    private void readUser(String entry) {
        String[] parts = entry.split("=", 2);
        if (parts.length < 2) { // the message leaves out the entry, because it may have a password
            throw invalid("an entry of users has no \"=\". Write each user as name=password");
        }
        users.put(parts[0].strip(), parts[1].strip());
    }

    private void readPorts(int[] ports) {
        if (IntStream.of(ports).allMatch(given -> given == 0)) {
            return;
        }
        if (ports[0] == 0 || !Arrays.equals(ports, IntStream.range(ports[0], ports[0] + brokers).toArray())) {
            throw invalid("ports must have one port for each of the " + brokers
                + " broker(s), and they must be consecutive, but are " + Arrays.toString(ports));
        }
        port = ports[0];
    }

    /** Moves the first listener's port to the argument `port`, because a kit's listeners must have port 0. */
    private void readListeners(String setting) {
        String given = settings.remove(setting);
        if (given == null) {
            return;
        }
        List<String> listeners = new ArrayList<>();
        for (String entry : given.split(",")) {
            Matcher listener = LISTENER.matcher(entry.strip());
            if (!listener.matches()) {
                throw invalid(setting + " has the entry \"" + entry + "\", but a kit needs NAME://localhost:PORT");
            }
            if (listener.group(1).equals("CONTROLLER")) {
                continue; // the kit configures its own controller
            }
            int fixed = Integer.parseInt(listener.group(2));
            if (fixed != 0) {
                if (!listeners.isEmpty() || port != 0 && port != fixed) {
                    throw invalid(setting + "=" + given + " asks for a second fixed port, but a kit can have only"
                        + " one, for its first listener. Write 0 instead of " + fixed);
                }
                port = fixed;
            }
            listeners.add(listener.group(1) + "://localhost:0");
        }
        // EXTERNAL is the name of the plaintext listener in Spring's KRaft broker.
        String joined = String.join(",", listeners);
        if (settings.containsKey("listener.security.protocol.map") || !joined.matches("(PLAINTEXT|EXTERNAL):[^,]*")) {
            settings.put(setting, joined);
        }
    }

    private static IllegalArgumentException invalid(String message) {
        return new IllegalArgumentException("@Pykbroker: " + message);
    }
}
