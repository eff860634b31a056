import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Runs producers and consumers of Kafka's Java client. programs.py describes the commands. */
public class Program extends Thread implements ConsumerRebalanceListener {
    private static final int PAUSE_MS = 500;
    private final String[] words;
    private volatile boolean stopped;

    Program(String[] words) {
        this.words = words;
    }

    public static void main(String[] arguments) {
        var jobs = new HashMap<String, Program>();
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            var words = lines.nextLine().split(" ");
            if (words[1].equals("stop")) {
                jobs.get(words[0]).stopped = true;
            } else {
                jobs.put(words[0], new Program(words));
                jobs.get(words[0]).start();
            }
        }
        System.exit(0);
    }

    @Override
    public void run() {
        try {
            if (words[1].equals("produce")) {
                produce(words[2], words[3], Integer.parseInt(words[4]));
            } else {
                consume(words[2], words[3], words[4], words[5], words[6].equals("commit"), Integer.parseInt(words[7]));
            }
        } catch (InterruptedException | RuntimeException error) {
            say("error", error);
        }
        say("closed", "");
    }

    private void produce(String servers, String topic, int size) throws InterruptedException {
        var bytes = new ByteArraySerializer();
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", servers), bytes, bytes)) {
            for (; !stopped; sleep(PAUSE_MS)) {
                var value = new byte[size];
                new Random(0).nextBytes(value);
                try {
                    producer.send(new ProducerRecord<>(topic, value)).get();
                    say("sent", size);
                } catch (ExecutionException error) {
                    say("error", error.getCause());
                }
            }
        }
    }

    private void consume(String servers, String topic, String group, String start, boolean commits, int failures)
            throws InterruptedException {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", servers, "group.id", group, "auto.offset.reset", start, "enable.auto.commit", commits);
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic), this);
            while (!stopped) {
                for (var record : consumer.poll(Duration.ofMillis(PAUSE_MS))) {
                    say("got", record.offset());
                    if (record.offset() == 1 && failures-- > 0) {
                        consumer.seek(new TopicPartition(topic, record.partition()), record.offset());
                        sleep(PAUSE_MS);
                        break;
                    }
                }
            }
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        say("assigned", partitions.size());
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

    private void say(String event, Object detail) {
        System.out.println(words[0] + " " + event + " " + detail);
    }
}
