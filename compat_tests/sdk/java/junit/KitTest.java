import static org.junit.jupiter.api.Assertions.*;

import java.lang.annotation.*;
import java.math.BigDecimal;
import java.time.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.parallel.*;
import pykbroker.junit.*;

/** All these tests pass. */
@Pykbroker(partitions = 2, topics = "orders", bootstrapServersProperty = "kit.servers")
class KitTest {
    Kit before;

    static int partitions(Kit kafka, String topic) {
        return ((Long) ((Map<?, ?>) kafka.call("describe_topic", Map.of("topic", topic))).get("partitions")).intValue();
    }

    @BeforeEach
    void setUp(Kit kafka) {
        before = kafka;
    }

    @AfterEach
    void tearDown(Kit kafka) {
        assertSame(before, kafka);
        assertFalse(kafka.topics().isEmpty());
    }

    @Test
    void generatesRecords(Kit kafka) {
        assertEquals(2, kafka.generate("made", Map.of("id", "o-{n}", "b", "1", "a", "x"), 2, Map.of("key", "id")));
        assertEquals("{\"a\":\"x\",\"b\":1,\"id\":\"o-2\"}", kafka.records("made").get(1).value());
    }

    @Test
    void runsSql(Kit kafka) {
        long id = (1L << 53) + 1;
        kafka.produce("orders", null, Map.of("id", id), Map.of("timestamp", 2000));
        kafka.produce("orders", "{broken");
        String query = "select id, 1.10 as price from orders where id = ? and _timestamp > ?";
        var rows = kafka.sql(query, List.of(id, Instant.ofEpochSecond(1)), Map.of("skip_undecodable", true));
        assertEquals(List.of(Map.of("id", id, "price", "1.10")), rows);
    }

    @RepeatedTest(2)
    void eachTestHasANewKit(Kit kafka) {
        assertSame(before, kafka);
        assertEquals(2, partitions(kafka, "orders"));
        assertEquals(kafka.bootstrapServers(), System.getProperty("kit.servers"));
        kafka.produce("orders", "tea");
        assertEquals(1, kafka.records("orders").size());
        kafka.call("stop");
        assertThrows(PykbrokerException.class, () -> kafka.call("committed", Map.of("group", "g", "topic", "orders")));
        assertThrows(PykbrokerException.class, () -> kafka.call("clear"));
        kafka.call("start");
    }

    @Test
    void hasTheSettingsOfTheProject(Kit kafka) {
        assertEquals(422, assertThrows(PykbrokerException.class, () -> kafka.produce("orders", new byte[60_000])).status());
    }

    @Test
    void misspellsATopic(Kit kafka) {
        assertEquals(0, kafka.records("ordres").size());
        kafka.produce("orders", "tea");
    }

    @Test
    void recordsSurviveUnchanged(Kit kafka) {
        String text = "\"\\/\b\f\n\r\t\0\u00e9\u2028\ud83d\ude00";
        byte[] binary = {-1, 0};
        long time = (1L << 53) + 1;
        kafka.createTopic("exact", 3);
        var options = Map.of("headers", Map.of("h", binary), "partition", 2, "timestamp", 5);
        KitRecord written = kafka.produce("exact", binary, text, options);
        KitRecord read = kafka.waitForRecords("exact", 1).get(0);
        assertEquals(written, read);
        assertEquals(List.of("exact", 2, 0L, 5L, text),
            List.of(read.topic(), read.partition(), read.offset(), read.timestamp(), read.value()));
        assertArrayEquals(binary, read.keyBytes());
        assertArrayEquals(binary, read.headers().get(0).value());
        assertThrows(IllegalStateException.class, read::key);
        assertThrows(IllegalStateException.class, read::decoded);
        assertNull(kafka.produce("exact", "k", null).value());
        assertEquals("{\"id\":9007199254740993}", kafka.produce("exact", Map.of("id", time)).value());
        assertThrows(IllegalArgumentException.class, () -> kafka.produce("exact", new Object()));
        assertThrows(PykbrokerException.class, () -> kafka.produce("exact", "\ud83d"));
    }

    @Test
    void recordsWithASchemaAreDecoded(Kit kafka) {
        assertTrue(kafka.schemaRegistryUrl().startsWith("http://"));
        String schema = "{\"type\": \"record\", \"name\": \"Order\", \"fields\": ["
            + "{\"name\": \"id\", \"type\": \"long\"}, {\"name\": \"price\", \"type\": \"double\"}]}";
        kafka.call("register_schema", Map.of("subject", "orders-value", "schema", schema));
        var order = Map.of("id", Long.MAX_VALUE, "price", new BigDecimal("1.5"));
        assertEquals(order, kafka.produce("orders", null, order, Map.of("schema", "orders-value")).decoded());
    }

    @Test
    void errorsHaveTheBrokersMessage(Kit kafka) {
        var timeout = assertThrows(PykbrokerException.class, () -> kafka.waitUntilConsumed("idle", Duration.ZERO));
        assertEquals(504, timeout.status());
        assertTrue(timeout.getMessage().contains("idle"), timeout.getMessage());
        var typo = assertThrows(PykbrokerException.class, () -> kafka.call("topisc"));
        assertTrue(typo.getMessage().contains("did you mean topics?"), typo.getMessage());
    }

    @Test
    void springIsAbsent() {
        assertThrows(ClassNotFoundException.class, () -> Class.forName("org.springframework.core.SpringVersion"));
    }

    @Nested
    class WithoutAnnotation {
        @Test
        void usesTheOuterAnnotation(Kit kafka) {
            assertEquals(List.of("orders"), kafka.topics());
        }
    }

    @Nested
    @Pykbroker(project = "shop/pykbroker.toml", topics = "declared")
    class WithProject {
        @Test
        void startsFromTheFile(Kit kafka) {
            assertEquals(6, partitions(kafka, "declared"));
            assertEquals(1000, kafka.records("declared").get(0).timestamp());
            try (Kit found = Kit.start("found", Map.of("directory", "shop"))) {
                assertEquals(List.of("declared"), found.topics());
            }
        }
    }

    @Nested
    @Pykbroker(project = "encoded/pykbroker.toml")
    class WithSchemas {
        @Test
        void encodesObjectsButNeitherTextNorBytes(Kit kafka) {
            assertEquals(Map.of("id", 1L), kafka.produce("orders", Map.of("id", 1)).decoded());
            String text = "{\"id\":1}";
            assertEquals(text, kafka.produce("orders", text).value());
            assertEquals(text, kafka.produce("orders", text.getBytes()).value());
            assertThrows(PykbrokerException.class, () -> kafka.produce("orders", Map.of("id", "one")));
        }
    }

    @Nested
    @Pykbroker(project = "shop/pykbroker.toml", projectRecords = false)
    class WithoutProjectRecords {
        @Test
        void hasOnlyItsOwnRecords(Kit kafka) {
            assertEquals(6, partitions(kafka, "declared"));
            var own = List.of(Map.of("value", "tea", "timestamp", 2000));
            kafka.call("fill", Map.of("topic", "declared", "records", own));
            assertEquals(List.of(2000L), kafka.records("declared").stream().map(KitRecord::timestamp).toList());
        }
    }

    @Nested
    @Pykbroker(snapshot = "bug.zip")
    class WithSnapshot {
        @Test
        void tracesAnOrder(Kit kafka) {
            assertEquals(2, kafka.bootstrapServers().split(",").length);
            var billing = new TracedRecord.GroupCommit("billing", true, 1L, 0);
            var shipping = new TracedRecord.GroupCommit("shipping", false, 0L, 0);
            var order = new TracedRecord("orders", 0, 0, 1000, null, List.of("key"), null, List.of(billing), null, true);
            var payment = new TracedRecord(
                "payments", 0, 0, 1015, 15L, List.of("orderId"), null, List.of(shipping), "{\"orderId\":4}", true);
            assertEquals(List.of(order, payment), kafka.trace("4"));
            assertEquals(List.of(order), kafka.trace("4", Map.of("names", List.of("key"), "exact", true)));
            kafka.resetOffsets("billing", "orders", "start");
            assertEquals(0L, kafka.trace("4").get(0).groups().get(0).committed());
        }
    }

    /** The first user is the super user, although a sorted or hashed map would begin with the other. */
    @Nested
    @Pykbroker(topics = "orders", users = {"zoe=t=a", "ann = milk"},
        settings = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    class WithUsers {
        Set<String> topicsOf(Kit kafka, String user, String password) throws Exception {
            String login = "org.apache.kafka.common.security.plain.PlainLoginModule required"
                + " username=\"%s\" password=\"%s\";".formatted(user, password);
            try (Admin admin = Admin.create(Map.of("bootstrap.servers", kafka.bootstrapServers(),
                    "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN", "sasl.jaas.config", login))) {
                return admin.listTopics().names().get();
            }
        }

        @Test
        void authenticatesClients(Kit kafka) throws Exception {
            assertTrue(topicsOf(kafka, "zoe", "t=a").contains("orders"));
            assertEquals(Set.of(), topicsOf(kafka, "ann", "milk"));
            var error = assertThrows(ExecutionException.class, () -> topicsOf(kafka, "ann", "tea"));
            assertInstanceOf(SaslAuthenticationException.class, error.getCause());
        }
    }

    @Retention(RetentionPolicy.RUNTIME)
    @Inherited
    @Pykbroker(topics = "composed", brokers = 3, settings = "num.partitions = 4", version = "3.9", kafkaTiming = true)
    @interface Composed {
    }

    @Composed
    abstract static class Base {
    }

    @Nested
    class WithInheritedAnnotation extends Base {
        @Test
        void usesItsOwnAnnotation(Kit kafka) {
            assertEquals(List.of("composed"), kafka.topics());
            assertEquals(4, partitions(kafka, "composed"));
            assertEquals(3, kafka.bootstrapServers().split(",").length);
            // Kafka 4 rejects this size.
            kafka.call("create_topic", Map.of("name", "small", "settings", Map.of("segment.bytes", "1024")));
        }
    }
}

@Pykbroker(bootstrapServersProperty = "shop.servers")
@Execution(ExecutionMode.CONCURRENT)
class ParallelTest {
    static final CyclicBarrier BOTH = new CyclicBarrier(2);

    @RepeatedTest(2)
    void concurrentTestsHaveSeparateKits(Kit kafka) throws Exception {
        kafka.produce("orders", "tea");
        BOTH.await(60, TimeUnit.SECONDS);
        assertEquals(1, kafka.records("orders").size());
        assertTrue(System.getProperty("shop.servers").contains("several kits in parallel"));
        BOTH.await(60, TimeUnit.SECONDS);
    }

    @BeforeAll
    static void setProperty() {
        System.setProperty("shop.servers", "earlier");
    }

    @AfterAll
    static void restoresTheProperty() {
        assertEquals("earlier", System.getProperty("shop.servers"));
    }
}

@Pykbroker(bootstrapServersProperty = "class.servers", topics = "orders", noProject = true,
    brokerPropertiesLocation = "classpath:plain.properties")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ConstructorTest {
    final Kit shared;

    ConstructorTest(Kit kafka) {
        shared = kafka;
        assertEquals(kafka.bootstrapServers(), System.getProperty("class.servers"));
        assertEquals(7, KitTest.partitions(kafka, "orders"));
        assertEquals("orders", kafka.produce("orders", new byte[60_000]).topic()); // too large for the project
    }

    @RepeatedTest(2)
    void sharesTheKit(Kit kafka) {
        assertSame(shared, kafka);
    }
}
