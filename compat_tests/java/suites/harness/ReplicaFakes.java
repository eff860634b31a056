package harness;

import java.io.File;
import java.util.List;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.server.HostedPartition;

/** Supplies the state of a broker's replicas and logs. */
final class ReplicaFakes {
    static void addTo(Fake fake, Node node) {
        fake.get("replicaManager", () -> replicaManager(node)).get("logManager", () -> logManager(node));
    }

    private static Fake replicaManager(Node node) {
        return new Fake()
            .on("onlinePartition", arguments -> partition(node, (TopicPartition) arguments[0]))
            .on("getPartition", arguments -> {
                Fake partition = partition(node, (TopicPartition) arguments[0]);
                return partition == null
                    ? new HostedPartition.None<>() : new HostedPartition.Online<>(partition.mock(kafka.cluster.Partition.class));
            })
            .on("localLog", arguments -> log(node, (TopicPartition) arguments[0]));
    }

    private static Fake logManager(Node node) {
        return new Fake()
            .on("getLog", arguments -> log(node, (TopicPartition) arguments[0]))
            .get("getLog$default$2", () -> false)
            .on("liveLogDirs", arguments -> directories(node));
    }

    private static List<File> directories(Node node) {
        return node.config.logDirs().stream().map(File::new).toList();
    }

    /** Returns null unless the broker has a replica of the partition. */
    private static Fake partition(Node node, TopicPartition partition) throws Exception {
        if (registration(node, partition) == null || folder(node, partition) == null) return null;
        return new Fake()
            .get("isLeader", () -> isLeader(node, partition))
            .get("getLeaderEpoch", () -> registration(node, partition).leaderEpoch)
            .get("leaderLogIfLocal", () -> isLeader(node, partition) ? log(node, partition) : null);
    }

    private static boolean isLeader(Node node, TopicPartition partition) throws Exception {
        PartitionRegistration registration = registration(node, partition);
        return node.isBrokerAlive() && registration != null && registration.leader == node.id;
    }

    private static PartitionRegistration registration(Node node, TopicPartition partition) throws Exception {
        var topic = node.metadata.image().topics().getTopic(partition.topic());
        return topic == null ? null : topic.partitions().get(partition.partition());
    }

    /** Returns null unless the broker has a log of the partition. */
    private static Fake log(Node node, TopicPartition partition) {
        if (folder(node, partition) == null) return null;
        return new Fake().get("dir", () -> folder(node, partition));
    }

    private static File folder(Node node, TopicPartition partition) {
        return directories(node).stream().map(directory -> new File(directory, partition.toString()))
            .filter(File::isDirectory).findFirst().orElse(null);
    }
}
