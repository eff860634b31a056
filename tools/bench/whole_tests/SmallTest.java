import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs the test of clients.py for each input line "PROTOCOL BACKOFF BOOTSTRAP TOPIC PARTITION", and prints the seconds
 * of its three phases. Arguments: the record's value, and the timeout in seconds.
 */
public class SmallTest {
    public static void main(String[] arguments) throws Exception {
        var timeout = Duration.ofSeconds(Long.parseLong(arguments[1]));
        var input = new Scanner(System.in);
        while (input.hasNext()) {
            run(input.next(), input.next(), input.next(), input.next(), input.nextInt(), arguments[0], timeout);
        }
    }

    static void run(String protocol, String backoff, String bootstrap, String topic, int partition, String value,
            Duration timeout) throws Exception {
        long started = System.nanoTime();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "retry.backoff.ms", backoff);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
        }
        long produced = System.nanoTime();
        long received;
        settings = Map.of(
                "bootstrap.servers", bootstrap, "retry.backoff.ms", backoff,
                "group.id", topic, "group.protocol", protocol, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            var records = consumer.poll(timeout);
            received = System.nanoTime();
            if (records.count() != 1 || !records.iterator().next().value().equals(value)) {
                throw new IllegalStateException("the consumer did not receive the record");
            }
        }
        long closed = System.nanoTime();
        System.out.println((produced - started) / 1e9 + " " + (received - produced) / 1e9 + " " + (closed - received) / 1e9);
    }
}
