import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.CloseOptions.GroupMembershipOperation;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.Stores;

/**
 * Starts and closes Kafka Streams in one JVM, as Spring DevTools does. The arguments are the servers and state.dir.
 * The commands on stdin are "start TOPIC store|stateless SETTING=VALUE..." and "close".
 */
public class StreamsRestarter {
    public static void main(String[] arguments) {
        KafkaStreams streams = null;
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            var words = lines.nextLine().split(" ");
            if (words[0].equals("start")) {
                streams = create(arguments[0], arguments[1], words);
                streams.start();
            } else {
                // This is the default for the classic protocol. With the streams protocol, the default is to leave.
                streams.close(CloseOptions.groupMembershipOperation(GroupMembershipOperation.REMAIN_IN_GROUP));
                System.out.println("closed");
            }
        }
    }

    static KafkaStreams create(String servers, String stateDir, String[] words) {
        var settings = new Properties();
        settings.put("bootstrap.servers", servers);
        settings.put("state.dir", stateDir);
        settings.put("application.id", words[1]);
        for (int index = 3; index < words.length; index++) {
            var setting = words[index].split("=");
            settings.put(setting[0], setting[1]);
        }
        var builder = new StreamsBuilder();
        var stores = words[2].equals("store") ? new String[] {"store"} : new String[0];
        for (var name : stores) {
            var store = Stores.persistentKeyValueStore(name);
            builder.addStateStore(Stores.keyValueStoreBuilder(store, Serdes.ByteArray(), Serdes.ByteArray()));
        }
        builder.stream(words[1], Consumed.with(Serdes.ByteArray(), Serdes.ByteArray())).process(Printer::new, stores);
        return new KafkaStreams(builder.build(), settings);
    }

    static class Printer implements Processor<byte[], byte[], Void, Void> {
        @Override
        public void process(Record<byte[], byte[]> record) {
            System.out.println("got");
        }
    }
}
