import static org.junit.jupiter.api.Assertions.*;

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.annotation.*;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.*;
import org.springframework.core.env.Environment;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.utils.KafkaTestUtils;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.*;
import org.springframework.test.context.junit.jupiter.*;
import pykbroker.junit.*;

@Configuration(proxyBeanMethods = false)
class Application {
    /** Finds the kit through a property, as a listener container does, and so has no dependency on the bean. */
    @Bean
    DisposableBean client(@Value("${spring.embedded.kafka.brokers:}") String servers) {
        return () -> {
            if (!servers.isEmpty()) {
                new java.net.Socket("127.0.0.1", Integer.parseInt(servers.split("[:,]")[1])).close();
                System.out.println("The kit outlived the beans");
            }
        };
    }
}

/** With `classes` in @SpringBootTest, Spring Boot 4.2 would give the nested class its own context. */
@SpringBootTest(properties = "topic=orders")
@ContextConfiguration(classes = Application.class)
@Pykbroker(topics = "${topic}", controlledShutdown = true, kraft = false)
class SpringTest {
    static Kit first;

    @Autowired
    EmbeddedKafkaBroker embeddedKafka;

    @BeforeAll
    static void setUp(Kit kafka) {
        first = kafka;
    }

    @Test
    void setsTheProperties(Kit kafka, @Autowired Kit bean, @Autowired Environment environment) {
        assertSame(kafka, bean);
        // The last one comes from the variable KAFKA_BOOTSTRAP_SERVERS.
        for (String name : List.of("spring.embedded.kafka.brokers", "spring.kafka.bootstrap-servers",
                "kafka.bootstrap-servers")) {
            assertEquals(kafka.bootstrapServers(), environment.getProperty(name), name);
        }
        assertEquals(kafka.bootstrapServers(), System.getProperty("spring.embedded.kafka.brokers"));
        assertEquals(kafka.schemaRegistryUrl(), environment.getProperty("schema.registry.url"));
    }

    @Test
    void theEmbeddedBrokerWorks(Kit kafka, @Qualifier("embeddedKafka") EmbeddedKafkaBroker named) {
        assertSame(embeddedKafka, named);
        assertEquals(2, embeddedKafka.getPartitionsPerTopic());
        embeddedKafka.addTopics("a");
        embeddedKafka.addTopics(new NewTopic("b", 1, (short) 1));
        assertNotNull(embeddedKafka.addTopicsWithResults("a").get("a"));
        assertThrows(org.apache.kafka.common.KafkaException.class, () -> embeddedKafka.addTopics("a"));
        assertEquals(Set.of("a", "b", "orders"), embeddedKafka.getTopics());
        assertThrows(UnsupportedOperationException.class, () -> embeddedKafka.kafkaPorts(1));

        kafka.produce("orders", "old");
        var settings = KafkaTestUtils.consumerProps("readers", "false", embeddedKafka);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            assertThrows(IllegalStateException.class, () -> embeddedKafka.consumeFromAnEmbeddedTopic(consumer, "c"));
            embeddedKafka.consumeFromAllEmbeddedTopics(consumer, true);
            assertEquals(5, consumer.assignment().size());
            kafka.produce("orders", "new");
            assertEquals("new", KafkaTestUtils.getSingleRecord(consumer, "orders").value());
        }
    }

    @Nested
    class Inner {
        @Test
        void sharesTheContext(Kit kafka) {
            assertSame(first, kafka);
        }
    }
}

@SpringBootTest(properties = "topic=orders")
@ContextConfiguration(classes = Application.class)
@Pykbroker(topics = "${topic}", controlledShutdown = true, kraft = false)
class CachedTest {
    @Test
    void sharesTheCachedContext(Kit kafka) {
        assertSame(SpringTest.first, kafka);
    }
}

@SpringJUnitConfig(Application.class)
class UnannotatedTest {
    @Test
    void getsNoAddress(@Autowired Environment environment) {
        assertNull(environment.getProperty("spring.kafka.bootstrap-servers"));
    }
}

/** Spring's callback runs first, and closes the context before the test's result is known. */
@Pykbroker(
    brokerProperties = {"listeners=PLAINTEXT://localhost:${FREE_PORT}", "port=${FREE_PORT}", "log.dir=target/kafka"},
    bootstrapServersProperty = "shop.servers")
@SpringJUnitConfig(Application.class)
@DirtiesContext(classMode = DirtiesContext.ClassMode.AFTER_EACH_TEST_METHOD)
class DirtiedAfterTest {
    @RepeatedTest(2)
    void hasANewKitOnTheSamePort(Kit kafka, @Autowired Environment environment) {
        assertTrue(environment.getProperty("shop.servers").endsWith(":" + System.getenv("FREE_PORT")));
        assertEquals(0, kafka.produce("orders", "k", "tea").offset());
    }
}

@Pykbroker(value = 2, partitions = 3, topics = "orders", brokerPropertiesLocation = "classpath:broker.properties")
@SpringJUnitConfig(Application.class)
@TestPropertySource(properties = "spring.kafka.bootstrap-servers=own")
@DirtiesContext(classMode = DirtiesContext.ClassMode.BEFORE_EACH_TEST_METHOD)
class DirtiedBeforeTest {
    @Autowired
    Kit bean;

    static int partitions(Kit kafka, String topic) {
        return ((Long) ((Map<?, ?>) kafka.call("describe_topic", Map.of("topic", topic))).get("partitions")).intValue();
    }

    @Test
    void hasTheNewContextsKit(Kit kafka, @Autowired Environment environment) {
        assertSame(bean, kafka);
        assertEquals("own", environment.getProperty("spring.kafka.bootstrap-servers"));
        assertEquals(2, kafka.bootstrapServers().split(",").length);
        assertEquals(2L, ((Map<?, ?>) kafka.call("describe_topic", Map.of("topic", "orders"))).get("replicas"));
        kafka.produce("other", "tea");
        assertEquals(List.of(3, 5), List.of(partitions(kafka, "orders"), partitions(kafka, "other")));
    }
}

@SpringJUnitConfig(Application.class)
@Pykbroker
class FailingTest {
    @Test
    void fails(Kit kafka) {
        kafka.waitForRecords("ordres", 1, Duration.ofMillis(1));
    }
}

@Pykbroker(topics = "orders")
class NoContextTest {
    final EmbeddedKafkaBroker shared;

    NoContextTest(EmbeddedKafkaBroker broker) {
        shared = broker;
    }

    @Test
    void getsAnEmbeddedBroker(EmbeddedKafkaBroker broker, Kit kafka) {
        assertEquals(kafka.bootstrapServers(), broker.getBrokersAsString());
        assertSame(shared, broker);
        assertEquals(kafka.bootstrapServers(), System.getProperty("spring.embedded.kafka.brokers"));
    }
}

@ContextHierarchy({@ContextConfiguration(classes = Application.class), @ContextConfiguration(classes = Object.class)})
@Pykbroker(topics = "orders", brokerProperties = {
    "listeners=EXTERNAL://localhost:0,CONTROLLER://localhost:0", "auto.create.topics.enable=${create:false}"})
class HierarchyTest {
    @RegisterExtension
    static final SpringExtension SPRING = new SpringExtension();

    @Test
    void hasOneKitThatCanBeRestarted(Kit kafka, @Autowired ApplicationContext context, EmbeddedKafkaBroker broker) {
        assertSame(kafka, context.getParent().getBean(Kit.class));
        broker.destroy();
        assertThrows(PykbrokerException.class, () -> kafka.produce("orders", "tea"));
        broker.afterPropertiesSet();
        kafka.produce("orders", "tea");
    }
}

@SpringBootTest(classes = Application.class, properties = "password=t\"e\\\\a")
@Pykbroker(users = "ann=${password}")
class UsersTest {
    @Test
    void theEmbeddedBrokerAuthenticates(@Autowired EmbeddedKafkaBroker broker, Kit kafka) {
        assertEquals("t\"e\\a", ((Map<?, ?>) kafka.call("client_config")).get("sasl.password"));
        broker.addTopics("orders");
        assertEquals(List.of("orders"), kafka.topics());
    }
}
