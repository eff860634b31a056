package pykbroker.junit;

import java.util.List;
import java.util.Map;

/**
 * A record that has the traced id.
 *
 * @param timestamp the milliseconds since 1970
 * @param gapMs the difference to the previous record's timestamp, or null for the first record
 * @param foundIn "key", "value", "text" for a word in a text, the names of headers, and the paths of fields
 * @param transaction "committed", "aborted" or "open", or null outside a transaction
 * @param groups the groups that read the topic
 * @param value the decoded value as text, cut after 2,000 characters, or null for a tombstone
 * @param isWhole false if the id is only a part of a text, or a name
 */
public record TracedRecord(String topic, int partition, long offset, long timestamp, Long gapMs, List<String> foundIn,
        String transaction, List<GroupCommit> groups, String value, boolean isWhole) {
    /**
     * A group's commit in the record's partition.
     *
     * @param isPast whether the group has committed a later offset. It may have processed the record, or skipped it
     * @param committed the committed offset, or null if there is none
     * @param members the number of the group's members
     */
    public record GroupCommit(String group, boolean isPast, Long committed, int members) {
        static GroupCommit of(Object json) {
            Map<?, ?> fields = (Map<?, ?>) json;
            return new GroupCommit((String) fields.get("group"), (Boolean) fields.get("is_past"),
                (Long) fields.get("committed"), ((Long) fields.get("members")).intValue());
        }
    }

    static TracedRecord of(Object json) {
        Map<?, ?> fields = (Map<?, ?>) json;
        return new TracedRecord((String) fields.get("topic"), ((Long) fields.get("partition")).intValue(),
            (Long) fields.get("offset"), (Long) fields.get("timestamp"), (Long) fields.get("gap_ms"),
            ((List<?>) fields.get("found_in")).stream().map(String.class::cast).toList(),
            (String) fields.get("transaction"),
            ((List<?>) fields.get("groups")).stream().map(GroupCommit::of).toList(), (String) fields.get("value"),
            (Boolean) fields.get("is_whole"));
    }
}
