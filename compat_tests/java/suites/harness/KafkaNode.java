package harness;

import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/** Runs a node of Apache Kafka like `pykbroker serve --stop-with-stdin`, to show which tests fail on Kafka too. */
public final class KafkaNode {
    public static void main(String[] arguments) {
        var output = System.out;
        System.setOut(System.err);
        try {
            KafkaRaftServer server = new KafkaRaftServer(new KafkaConfig(Utils.loadProps(arguments[0])), Time.SYSTEM);
            server.startup();
            output.println("Kafka ready: " + arguments[0]);
            System.in.readAllBytes();
            server.shutdown();
        } catch (Throwable error) {
            error.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }
}
