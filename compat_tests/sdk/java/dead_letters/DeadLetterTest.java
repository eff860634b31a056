import static org.junit.jupiter.api.Assertions.*;

import java.util.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.junit.jupiter.api.Test;
import org.springframework.kafka.core.*;
import org.springframework.kafka.listener.*;
import org.springframework.util.backoff.FixedBackOff;
import pykbroker.junit.*;

/** A listener fails on two orders, and Spring's recoverer publishes them as dead letters. */
@Pykbroker(topics = {"orders", "orders-dlt"}, partitions = 1)
class DeadLetterTest {
    @Test
    void tracesDeadLetters(Kit kafka) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", kafka.bootstrapServers(), "group.id", "billing", "auto.offset.reset", "earliest");
        var producers = new DefaultKafkaProducerFactory<>(settings, new StringSerializer(), new StringSerializer());
        var template = new KafkaTemplate<>(producers);
        template.send("orders", "order:1042", "{\"orderId\":1042,\"no").get();
        template.send("orders", "{\"orderId\":11042}").get();

        var properties = new ContainerProperties("orders");
        properties.setMessageListener((MessageListener<String, String>) record -> {
            throw new IllegalStateException("Invoice INV-" + record.offset() + "a was rejected");
        });
        var consumers = new DefaultKafkaConsumerFactory<>(settings, new StringDeserializer(), new StringDeserializer());
        var container = new KafkaMessageListenerContainer<>(consumers, properties);
        var recoverer = new DeadLetterPublishingRecoverer(template, (_, _) -> new TopicPartition("orders-dlt", 0));
        container.setCommonErrorHandler(new DefaultErrorHandler(recoverer, new FixedBackOff(0, 0)));
        container.start();
        try {
            kafka.waitUntilConsumed("billing");
        } finally {
            container.stop();
            producers.destroy();
        }

        assertEquals(List.of("orders:0 [key, text] false", "orders-dlt:0 [key, text] false"), hits(kafka.trace("1042")));
        assertEquals(List.of("orders:0 [text] false", "orders-dlt:0 [text] false"),
            hits(kafka.trace("1042", Map.of("names", List.of("orderId")))));
        assertEquals(List.of(), kafka.trace("1042", Map.of("exact", true)));
        assertEquals(List.of("orders:1 [orderId] true", "orders-dlt:1 [orderId] true"), hits(kafka.trace("11042")));
        // Only the exception has this id.
        List<TracedRecord> invoices = kafka.trace("inv-1a");
        assertEquals(List.of("orders-dlt:1"), invoices.stream().map(each -> each.topic() + ":" + each.offset()).toList());
        assertTrue(invoices.getFirst().foundIn().contains("kafka_dlt-exception-stacktrace"));
    }

    private static List<String> hits(List<TracedRecord> records) {
        return records.stream()
            .map(each -> each.topic() + ":" + each.offset() + " " + each.foundIn() + " " + each.isWhole()).toList();
    }
}
