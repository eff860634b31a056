package harness;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.server.config.ConfigSynonym;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.storage.internals.checkpoint.PartitionMetadataFile;
import org.apache.kafka.storage.internals.log.FetchDataInfo;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogOffsetMetadata;
import org.apache.kafka.storage.internals.log.LogSegment;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.test.TestUtils;

/** Supplies the state of a broker's logs, from their files where possible. */
final class LogFakes {
    private static final long CHECKPOINT_DELAY_MS = 30_000;

    static Fake logManager(Node node) {
        return new Fake()
            .on("getLog", arguments -> log(node, (TopicPartition) arguments[0], arguments.length > 1 && (boolean) arguments[1]))
            .on("logsByTopic", arguments -> partitions(node).stream().filter(partition -> partition.topic().equals(arguments[0]))
                .map(partition -> log(node, partition, false).mock(UnifiedLog.class)).toList())
            .get("liveLogDirs", () -> directories(node).stream().filter(File::isDirectory).toList())
            .on("isLogDirOnline", arguments -> Requests.isOnline(node, (String) arguments[0]))
            .get("cleaner", () -> new Fake().on("awaitCleaned", arguments ->
                awaitCleaned(node, (TopicPartition) arguments[0], (long) arguments[1], (long) arguments[2])))
            .get("initialDefaultConfig", () -> defaultConfig(node))
            .get("currentDefaultConfig", () -> defaultConfig(node))
            .get("producerStateManagerConfig", () -> new Fake()
                .get("producerIdExpirationMs", () -> Integer.valueOf(brokerConfigs(node).get("producer.id.expiration.ms")))
                .get("transactionVerificationEnabled", () ->
                    Boolean.valueOf(brokerConfigs(node).get("transaction.partition.verification.enable"))));
    }

    private static Map<String, String> brokerConfigs(Node node) throws IOException {
        return Requests.configs(node, ConfigResource.Type.BROKER, String.valueOf(node.id));
    }

    /** Returns the broker's settings for logs under the names that they have for a topic. */
    private static LogConfig defaultConfig(Node node) throws IOException {
        Map<String, Object> settings = new HashMap<>(node.config.originals());
        Map<String, String> current = brokerConfigs(node);
        ServerTopicConfigSynonyms.ALL_TOPIC_CONFIG_SYNONYMS.values().stream().flatMap(List::stream).map(ConfigSynonym::name)
            .filter(current::containsKey).forEach(name -> settings.put(name, current.get(name)));
        return new LogConfig(new KafkaConfig(settings, false).extractLogConfigMap());
    }

    /** Returns null unless the broker has a log of the partition. A future log is the copy for another directory. */
    static Fake log(Node node, TopicPartition partition, boolean isFuture) {
        File folder = folder(node, partition, isFuture);
        if (folder == null) return null;
        Fake log = new Fake();
        return log
            .get("topicPartition", () -> partition)
            .get("dir", () -> folder)
            .on("renameDir", arguments -> {
                if (node.isBrokerAlive()) throw Evidence.needsMemory("UnifiedLog.renameDir of a running broker");
                File renamed = Files.move(folder.toPath(), folder.toPath().resolveSibling((String) arguments[0])).toFile();
                log.get("dir", () -> renamed);
                return null;
            })
            .get("parentDir", folder::getParent)
            .get("parentDirFile", folder::getParentFile)
            .get("partitionMetadataFile", () -> new PartitionMetadataFile(PartitionMetadataFile.newFile(folder), null))
            .get("config", () -> topicConfig(node, partition.topic()))
            .get("logStartOffset", () -> Requests.replicaOffset(node, partition, ListOffsetsRequest.EARLIEST_TIMESTAMP))
            .get("highWatermark", () -> Requests.highWatermark(node, partition))
            .get("logEndOffset", () -> Segments.endOffset(folder.toPath()))
            .get("size", () -> segments(folder).stream().mapToLong(LogSegment::size).sum())
            .run("roll", () -> Probe.ask(node, "roll", partition.topic(), partition.partition()))
            .get("numberOfSegments", () -> segments(folder).size())
            .get("logSegments", () -> segments(folder))
            .get("activeSegment", () -> segments(folder).stream().reduce((earlier, later) -> later).orElseThrow());
    }

    private static List<LogSegment> segments(File folder) throws IOException {
        return Segments.files(folder.toPath(), ".log").stream().map(file -> segment(file).mock(LogSegment.class)).toList();
    }

    private static Fake segment(Path file) {
        return new Fake()
            .get("baseOffset", () -> Segments.baseOffset(file))
            .get("size", () -> (int) file.toFile().length())
            .get("log", () -> FileRecords.open(file.toFile(), false))
            .on("read", arguments -> read(file, (long) arguments[0]));
    }

    /** Returns the rest of a segment from the batch with this offset, or null if there is none. */
    private static FetchDataInfo read(Path file, long offset) throws IOException {
        MemoryRecords records = Segments.records(file);
        int position = 0;
        for (var batch : records.batches()) {
            if (batch.lastOffset() >= offset) {
                return new FetchDataInfo(new LogOffsetMetadata(offset), MemoryRecords.readableRecords(records.buffer().position(position).slice()));
            }
            position += batch.sizeInBytes();
        }
        return null;
    }

    /** Waits until the broker's own periodic checkpoint has the current high watermarks, or has failed. */
    static void awaitCheckpoint(Node node) throws Exception {
        if (!node.isBrokerAlive()) return;
        long timeout = node.config.getLong("replica.high.watermark.checkpoint.interval.ms") + CHECKPOINT_DELAY_MS;
        for (File directory : directories(node)) {
            if (directory.isDirectory()) continue;
            TestUtils.waitForCondition(() -> !Requests.isOnline(node, directory.getPath()), timeout, directory + " is still online");
        }
        for (TopicPartition partition : partitions(node)) {
            Path file = folder(node, partition, false).toPath().resolveSibling("replication-offset-checkpoint");
            TestUtils.waitForCondition(
                () -> Files.exists(file) && Files.readAllLines(file).contains(
                    partition.topic() + " " + partition.partition() + " " + Requests.highWatermark(node, partition)),
                timeout, "the checkpoint lacks the high watermark of " + partition);
        }
    }

    /** Waits until the cleaner's checkpoint has reached the offset. */
    private static boolean awaitCleaned(Node node, TopicPartition partition, long offset, long timeoutMs) throws Exception {
        Path file = folder(node, partition, false).toPath().resolveSibling("cleaner-offset-checkpoint");
        String key = partition.topic() + " " + partition.partition() + " ";
        TestUtils.waitForCondition(
            () -> Files.exists(file) && Files.readAllLines(file).stream()
                .anyMatch(line -> line.startsWith(key) && Long.parseLong(line.substring(key.length())) >= offset),
            timeoutMs, "the cleaner has not reached offset " + offset + " of " + partition);
        return true;
    }

    /** Returns the values that the broker describes. As in Kafka, an inherited cleanup policy is already a list. */
    private static LogConfig topicConfig(Node node, String topic) throws IOException {
        var own = node.metadata.image().configs().configMapForResource(new ConfigResource(ConfigResource.Type.TOPIC, topic)).keySet();
        var values = new java.util.HashMap<String, Object>(Requests.configs(node, ConfigResource.Type.TOPIC, topic));
        if (!own.contains("cleanup.policy")) values.computeIfPresent("cleanup.policy", (name, text) -> List.of(((String) text).split(",")));
        return new LogConfig(values, own);
    }

    private static List<TopicPartition> partitions(Node node) throws IOException {
        List<TopicPartition> partitions = new ArrayList<>();
        for (File folder : folders(node, ".+-[0-9]+")) {
            if (!folder.toPath().equals(node.metadata.folder())) partitions.add(UnifiedLog.parseTopicPartitionName(folder));
        }
        return partitions;
    }

    private static File folder(Node node, TopicPartition partition, boolean isFuture) {
        String name = Pattern.quote(partition.toString()) + (isFuture ? "\\.\\w+-future" : "");
        return folders(node, name).stream().findFirst().orElse(null);
    }

    private static List<File> folders(Node node, String regex) {
        return directories(node).stream().map(directory -> directory.listFiles((parent, name) -> name.matches(regex)))
            .filter(files -> files != null).flatMap(Arrays::stream).filter(File::isDirectory).toList();
    }

    private static List<File> directories(Node node) {
        return node.config.logDirs().stream().map(File::new).map(File::getAbsoluteFile).toList();
    }
}
