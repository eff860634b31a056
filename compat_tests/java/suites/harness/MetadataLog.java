package harness;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.kafka.common.metadata.BeginTransactionRecord;
import org.apache.kafka.common.metadata.EndTransactionRecord;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.SnapshotPath;
import org.apache.kafka.snapshot.Snapshots;

/** Replays a node's replica of the metadata log from its disk, with Kafka's own classes. */
final class MetadataLog {
    private final Node node;
    private MetadataImage image = MetadataImage.EMPTY;
    private long nextOffset;

    MetadataLog(Node node) {
        this.node = node;
    }

    Path folder() {
        return Path.of(node.config.metadataLogDir(), "__cluster_metadata-0");
    }

    /** Returns the metadata that the node has applied. If it cannot be asked, all records on its disk count. */
    synchronized MetadataImage image() throws IOException {
        if (!node.isAlive()) return image;
        long applied = Requests.appliedOffset(node).orElse(Long.MAX_VALUE);
        List<Path> segments = files(".log");
        Optional<OffsetAndEpoch> snapshot = latestSnapshotId();
        if (snapshot.isPresent() && (segments.isEmpty() || baseOffset(segments.get(0)) > nextOffset)) {
            MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
            for (RecordBatch batch : batches(Snapshots.snapshotPath(folder(), snapshot.get()))) replay(batch, delta);
            nextOffset = snapshot.get().offset();
            apply(delta);
        }
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        long before = nextOffset;
        for (Path segment : segments) {
            for (RecordBatch batch : batches(segment)) {
                if (batch.baseOffset() != nextOffset || batch.lastOffset() > applied && !batch.isControlBatch()) continue;
                replay(batch, delta);
                nextOffset = batch.nextOffset();
            }
        }
        if (nextOffset != before) apply(delta);
        return image;
    }

    private void apply(MetadataDelta delta) {
        image = delta.apply(new MetadataProvenance(nextOffset - 1, 0, 0, true));
    }

    KRaftMetadataCache cache() throws IOException {
        KRaftMetadataCache cache = new KRaftMetadataCache(node.id, () -> KRaftVersion.KRAFT_VERSION_0);
        cache.setImage(image());
        return cache;
    }

    long endOffset() throws IOException {
        long end = 0;
        for (Path segment : files(".log")) {
            end = baseOffset(segment);
            for (RecordBatch batch : batches(segment)) end = batch.nextOffset();
        }
        return end;
    }

    /** Ignores the snapshot at offset 0, which the formatter writes. */
    Optional<OffsetAndEpoch> latestSnapshotId() throws IOException {
        return files(".checkpoint").stream().flatMap(file -> Snapshots.parse(file).stream()).map(SnapshotPath::snapshotId)
            .filter(id -> id.offset() > 0).max(Comparator.naturalOrder());
    }

    private static void replay(RecordBatch batch, MetadataDelta delta) {
        if (batch.isControlBatch()) return;
        batch.forEach(record -> {
            ApiMessage message = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
            if (!(message instanceof BeginTransactionRecord || message instanceof EndTransactionRecord)) delta.replay(message);
        });
    }

    static long baseOffset(Path segment) {
        return Long.parseLong(segment.getFileName().toString().substring(0, 20));
    }

    /** Returns the complete batches of a segment or snapshot. */
    static Iterable<? extends RecordBatch> batches(Path file) throws IOException {
        try (var in = new FileInputStream(file.toFile())) {
            return MemoryRecords.readableRecords(ByteBuffer.wrap(in.readAllBytes())).batches();
        }
    }

    private List<Path> files(String suffix) throws IOException {
        if (!Files.isDirectory(folder())) return List.of();
        try (Stream<Path> files = Files.list(folder())) {
            return files.filter(file -> file.toString().endsWith(suffix)).sorted().toList();
        }
    }
}
