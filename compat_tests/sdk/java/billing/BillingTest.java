package billing;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.junit.jupiter.api.Test;
import pykbroker.junit.*;

/** All tests pass on a healthy Kafka. The careless service does not wait for the result of its write. */
@Pykbroker(partitions = 1, topics = {"orders", "bills"})
class BillingTest {
    @Test
    void careful(Kit kafka) throws Exception {
        check(kafka, true);
    }

    @Test
    void careless(Kit kafka) throws Exception {
        check(kafka, false);
    }

    @Test
    void withoutWait(Kit kafka) throws Exception {
        start(kafka, true).get();
    }

    static void check(Kit kafka, boolean waits) throws Exception {
        var service = start(kafka, waits);
        kafka.waitForRecords("bills", 1, Duration.ofMinutes(1));
        service.get();
    }

    static Future<Void> start(Kit kafka, boolean waits) {
        kafka.produce("orders", "tea");
        kafka.produce("orders", "rum");
        var service = new FutureTask<>(() -> bill(kafka, waits));
        new Thread(service).start();
        return service;
    }

    static Void bill(Kit kafka, boolean waits) throws ExecutionException, InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", kafka.bootstrapServers(), "group.id", "billing",
            "auto.offset.reset", "earliest", "enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            consumer.subscribe(List.of("orders"));
            for (var order : consumer.poll(Duration.ofMinutes(1))) {
                var result = producer.send(new ProducerRecord<>("bills", order.value()));
                if (waits) {
                    result.get();
                }
            }
            consumer.commitSync();
        }
        return null;
    }
}
