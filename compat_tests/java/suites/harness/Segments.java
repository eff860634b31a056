package harness;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

/** Reads the files of a log while its node writes them. */
final class Segments {
    /** Returns the sorted files with this suffix. A folder that does not exist has none. */
    static List<Path> files(Path folder, String suffix) {
        File[] files = folder.toFile().listFiles((parent, name) -> name.endsWith(suffix));
        return files == null ? List.of() : Arrays.stream(files).map(File::toPath).sorted().toList();
    }

    static long baseOffset(Path segment) {
        return Long.parseLong(segment.getFileName().toString().substring(0, 20));
    }

    /** Returns the content of a segment or snapshot. Its `batches` end before an incomplete one. */
    static MemoryRecords records(Path file) throws IOException {
        try (var in = new FileInputStream(file.toFile())) {
            return MemoryRecords.readableRecords(ByteBuffer.wrap(in.readAllBytes()));
        }
    }

    static long endOffset(Path folder) throws IOException {
        List<Path> segments = files(folder, ".log");
        if (segments.isEmpty()) return 0;
        Path last = segments.get(segments.size() - 1);
        long end = baseOffset(last);
        for (RecordBatch batch : records(last).batches()) end = batch.nextOffset();
        return end;
    }
}
