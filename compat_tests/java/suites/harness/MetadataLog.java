package harness;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.common.metadata.BeginTransactionRecord;
import org.apache.kafka.common.metadata.EndTransactionRecord;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderRecoveryState;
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
    private long uncleanElections;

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
        List<Path> segments = Segments.files(folder(), ".log");
        Optional<OffsetAndEpoch> snapshot = latestSnapshotId();
        if (snapshot.isPresent() && (segments.isEmpty() || Segments.baseOffset(segments.get(0)) > nextOffset)) {
            MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
            Path file = Snapshots.snapshotPath(folder(), snapshot.get());
            for (RecordBatch batch : Segments.records(file).batches()) replay(batch, delta);
            nextOffset = snapshot.get().offset();
            apply(delta);
        }
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        long before = nextOffset;
        for (Path segment : segments) {
            for (RecordBatch batch : Segments.records(segment).batches()) {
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

    synchronized long uncleanElections() throws IOException {
        image();
        return uncleanElections;
    }

    long endOffset() throws IOException {
        return Segments.endOffset(folder());
    }

    /** Ignores the snapshot at offset 0, which the formatter writes. */
    Optional<OffsetAndEpoch> latestSnapshotId() throws IOException {
        return Segments.files(folder(), ".checkpoint").stream().flatMap(file -> Snapshots.parse(file).stream()).map(SnapshotPath::snapshotId)
            .filter(id -> id.offset() > 0).max(Comparator.naturalOrder());
    }

    private void replay(RecordBatch batch, MetadataDelta delta) {
        if (batch.isControlBatch()) return;
        batch.forEach(record -> {
            ApiMessage message = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
            if (message instanceof PartitionChangeRecord change && change.leader() >= 0
                && change.leaderRecoveryState() == LeaderRecoveryState.RECOVERING.value()) uncleanElections++;
            if (!(message instanceof BeginTransactionRecord || message instanceof EndTransactionRecord)) delta.replay(message);
        });
    }
}
