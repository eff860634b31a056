package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.*;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pykbroker.junit.*;

/** All tests pass on a healthy Kafka. Two have a bug: no idempotence, and no deduplication. */
@Pykbroker(partitions = 1, topics = "orders")
class ShopTest {
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void placesAnOrder(boolean isIdempotent, Kit kafka) throws Exception {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", kafka.bootstrapServers(), "enable.idempotence", isIdempotent);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "tea")).get();
        }
        assertEquals(List.of("tea"), kafka.waitForRecords("orders", 1).stream().map(KitRecord::value).toList());
    }

    @Test
    void mailsEachOrder(Kit kafka) throws Exception {
        assertEquals(List.of("tea", "cake"), consume(kafka, new ArrayList<>()));
    }

    @Test
    void billsEachOrder(Kit kafka) throws Exception {
        assertEquals(List.of("tea", "cake"), consume(kafka, new LinkedHashSet<>()));
    }

    static List<String> consume(Kit kafka, Collection<String> seen) throws Exception {
        kafka.produce("orders", "tea");
        kafka.produce("orders", "cake");
        var isStopped = new AtomicBoolean();
        var service = CompletableFuture.runAsync(() -> serve(kafka.bootstrapServers(), seen, isStopped));
        try {
            kafka.waitUntilConsumed("shop");
        } finally {
            isStopped.set(true);
            service.get();
        }
        return List.copyOf(seen);
    }

    static void serve(String servers, Collection<String> seen, AtomicBoolean isStopped) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", "shop",
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed",
            "fetch.max.wait.ms", 20);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (!isStopped.get()) {
                var records = consumer.poll(Duration.ofMillis(20));
                if (records.isEmpty()) {
                    continue;
                }
                records.forEach(record -> seen.add(record.value()));
                try {
                    consumer.commitSync();
                } catch (CommitFailedException | RebalanceInProgressException error) {
                    System.out.println("The records will be delivered again: " + error);
                }
            }
        }
    }
}
