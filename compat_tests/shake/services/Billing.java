import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes exactly one bill for each order. main() is its test: `pykbroker run -- java Billing GROUP_PROTOCOL`. */
public class Billing {
    static final String SERVERS = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    static final ObjectMapper JSON = new ObjectMapper();
    static volatile boolean stopping;

    /** After an error, new clients continue at the committed offsets. */
    static void serve(String protocol) {
        Map<String, Object> writing = Map.of("bootstrap.servers", SERVERS, "transactional.id", "billing");
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", SERVERS, "group.id", "billing", "group.protocol", protocol, "fetch.max.wait.ms", 50,
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed");
        while (!stopping) {
            try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
                producer.initTransactions();
                consumer.subscribe(List.of("orders"));
                while (!stopping) {
                    var orders = consumer.poll(Duration.ofMillis(50));
                    if (orders.isEmpty()) continue;
                    producer.beginTransaction();
                    orders.forEach(order -> producer.send(new ProducerRecord<>("bills", order.value())));
                    producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
                    producer.commitTransaction();
                }
            } catch (KafkaException error) {
                System.err.println("Restarting after " + error);
            }
        }
    }

    static JsonNode kit(String operation, Map<String, Object> body) throws Exception {
        var url = URI.create(System.getenv("PYKBROKER_HTTP_URL") + "/api/" + operation).toURL();
        var request = (HttpURLConnection) url.openConnection();
        request.setRequestProperty("Content-Type", "application/json");
        request.setDoOutput(true);
        JSON.writeValue(request.getOutputStream(), body);
        return JSON.readTree(request.getInputStream());
    }

    public static void main(String[] arguments) throws Exception {
        kit("create_topic", Map.of("name", "bills"));
        kit("produce", Map.of("topic", "orders", "value", "tea"));
        kit("produce", Map.of("topic", "orders", "value", "rum"));
        var service = new Thread(() -> serve(arguments[0]));
        service.start();
        try {
            kit("wait_until_consumed", Map.of("group", "billing", "timeout", 30));
        } finally {
            stopping = true;
            service.join();
        }
        var bills = kit("records", Map.of("topic", "bills")).findValuesAsText("value");
        if (!bills.equals(List.of("tea", "rum"))) throw new AssertionError(bills);
    }
}
