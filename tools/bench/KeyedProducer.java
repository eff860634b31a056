import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Produces small records with a key and a header at full speed, and prints the average bytes of a batch. Arguments:
 * bootstrap servers, topic, record count.
 */
public class KeyedProducer {
    public static void main(String[] arguments) throws Exception {
        var failure = new AtomicReference<Exception>();
        var bytes = new ByteArraySerializer();
        byte[] value = new byte[120];
        byte[] trace = "0123456789abcdef".getBytes();
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", arguments[0]), bytes, bytes)) {
            for (int number = Integer.parseInt(arguments[2]); number > 0; number--) {
                var record = new ProducerRecord<>(arguments[1], ("key-" + number).getBytes(), value);
                record.headers().add("trace", trace);
                producer.send(record, (metadata, error) -> failure.compareAndSet(null, error));
            }
            producer.flush();
            producer.metrics().forEach((name, metric) -> {
                if (name.name().equals("batch-size-avg")) {
                    System.out.println(metric.metricValue());
                }
            });
        }
        if (failure.get() != null) {
            throw failure.get();
        }
    }
}
