package harness;

import java.io.IOException;
import java.util.Arrays;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.server.HostedPartition;
import scala.jdk.javaapi.CollectionConverters;

/** Supplies the state of a broker's replicas. */
final class ReplicaFakes {
    static void addTo(Fake fake, Node node) {
        fake.get("replicaManager", () -> replicaManager(node)).get("logManager", () -> LogFakes.logManager(node))
            .get("logDirFailureChannel", () -> new Fake()
                .on("hasOfflineLogDir", arguments -> !Requests.isOnline(node, (String) arguments[0])));
    }

    private static Fake replicaManager(Node node) {
        Fake.Body log = arguments -> LogFakes.log(node, (TopicPartition) arguments[0], false);
        return new Fake()
            .get("logManager", () -> LogFakes.logManager(node))
            .get("metadataCache", () -> new Fake().otherwise(node.metadata::cache))
            .on("onlinePartition", arguments -> partition(node, (TopicPartition) arguments[0]))
            .on("getPartitionOrException", arguments -> required(partition(node, (TopicPartition) arguments[0])))
            .on("getPartition", arguments -> {
                Fake partition = partition(node, (TopicPartition) arguments[0]);
                return partition == null
                    ? new HostedPartition.None<>() : new HostedPartition.Online<>(partition.mock(kafka.cluster.Partition.class));
            })
            .on("getLog", log)
            .on("localLog", log)
            .on("localLogOrException", arguments -> required(log.call(arguments)))
            .run("checkpointHighWatermarks", () -> LogFakes.awaitCheckpoint(node));
    }

    private static Object required(Object replica) {
        if (replica == null) throw new org.apache.kafka.common.errors.NotLeaderOrFollowerException("the broker has no such replica");
        return replica;
    }

    /** Returns null unless the broker has a replica of the partition. */
    private static Fake partition(Node node, TopicPartition partition) throws IOException {
        if (registration(node, partition) == null || LogFakes.log(node, partition, false) == null) return null;
        return new Fake()
            .get("isLeader", () -> isLeader(node, partition))
            .get("getLeaderEpoch", () -> registration(node, partition).leaderEpoch)
            .get("leaderReplicaIdOpt", () -> registration(node, partition).leader)
            .get("leaderIdIfLocal", () -> isLeader(node, partition) ? node.id : null)
            .get("inSyncReplicaIds", () ->
                CollectionConverters.asScala(Arrays.stream(registration(node, partition).isr).boxed().toList()).toSet())
            .get("log", () -> LogFakes.log(node, partition, false))
            .get("localLogOrException", () -> required(LogFakes.log(node, partition, false)))
            .get("leaderLogIfLocal", () -> isLeader(node, partition) ? LogFakes.log(node, partition, false) : null);
    }

    private static boolean isLeader(Node node, TopicPartition partition) throws IOException {
        PartitionRegistration registration = registration(node, partition);
        return node.isBrokerAlive() && registration != null && registration.leader == node.id;
    }

    private static PartitionRegistration registration(Node node, TopicPartition partition) throws IOException {
        var topic = node.metadata.image().topics().getTopic(partition.topic());
        return topic == null ? null : topic.partitions().get(partition.partition());
    }
}
