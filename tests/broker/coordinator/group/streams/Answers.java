import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Scanner;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.common.errors.FencedMemberEpochException;
import org.apache.kafka.coordinator.group.api.streams.assignor.GroupAssignment;
import org.apache.kafka.coordinator.group.api.streams.assignor.TopologyDescriber;
import org.apache.kafka.coordinator.group.streams.*;
import org.apache.kafka.coordinator.group.streams.assignor.*;

/** What Kafka's own classes decide about the tasks of streams groups: a question a line, and a line with the answer. */
public class Answers {
    static final ObjectMapper JSON = new ObjectMapper();

    static class Tasks extends TypeReference<TreeMap<String, Set<Integer>>> { }

    static class Numbers extends TypeReference<TreeMap<String, Map<Integer, Integer>>> { }

    static class Offsets extends TypeReference<TreeMap<String, Map<Integer, Long>>> { }

    public static void main(String[] arguments) throws Exception {
        Scanner lines = new Scanner(System.in);
        while (lines.hasNextLine()) {
            JsonNode question = JSON.readTree(lines.nextLine());
            Object answer = question.has("replicas") ? assigned(question) : stepped(question);
            System.out.println(JSON.writeValueAsString(answer));
        }
    }

    static <T> T read(JsonNode node, TypeReference<T> type) {
        return JSON.convertValue(node, type);
    }

    /** StickyTaskAssignor: of each member its active and its standby tasks. */
    static Object assigned(JsonNode question) {
        Map<String, MemberMetadataAndStateImpl> members = new HashMap<>();
        for (JsonNode row : question.get("members")) {
            members.put(row.get(0).asText(), new MemberMetadataAndStateImpl(
                Optional.empty(), Optional.empty(), row.get(1).asText(), Map.of(), read(row.get(2), new Tasks()),
                read(row.get(3), new Tasks()), Map.of(), read(row.get(4), new Offsets()), Map.of()));
        }
        JsonNode tasks = question.get("tasks");
        TopologyDescriber topology = new TopologyDescriber() {
            public List<String> subtopologies() {
                return read(tasks, new TypeReference<TreeMap<String, Object>>() { }).keySet().stream().toList();
            }

            public int maxNumInputPartitions(String subtopology) {
                return tasks.get(subtopology).get(0).asInt();
            }

            public boolean isStateful(String subtopology) {
                return tasks.get(subtopology).get(1).asBoolean();
            }
        };
        AssignmentConfigsImpl configs = new AssignmentConfigsImpl(question.get("replicas").asInt(), List.of());
        GroupAssignment assignment = new StickyTaskAssignor().assign(new GroupSpecImpl(members, configs), topology);
        Map<String, Object> answer = new TreeMap<>();
        assignment.members().forEach((name, row) ->
            answer.put(name, List.of(new TreeMap<>(row.activeTasks()), new TreeMap<>(row.standbyTasks()))));
        return answer;
    }

    /** CurrentAssignmentBuilder: the member afterwards, null when it is fenced. */
    static Object stepped(JsonNode question) {
        JsonNode member = question.get("member");
        StreamsGroupMember old = StreamsGroupMember.Builder.withDefaults("m")
            .setProcessId("p")
            .setState(MemberState.fromValue((byte) member.get("state").asInt()))
            .setMemberEpoch(member.get("epoch").asInt())
            .setPreviousMemberEpoch(member.get("previous").asInt())
            .setAssignedTasks(held(member.get("held")))
            .setTasksPendingRevocation(held(member.get("revoking")))
            .build();
        JsonNode target = question.get("target");
        JsonNode reported = question.get("reported");
        Map<String, String> active = read(question.get("active"), new TypeReference<>() { });
        Map<String, Set<String>> standby = read(question.get("standby"), new TypeReference<>() { });
        Map<String, Set<String>> warmup = read(question.get("warmup"), new TypeReference<>() { });
        try {
            StreamsGroupMember now = new CurrentAssignmentBuilder(old)
                .withTargetAssignment(question.get("epoch").asInt(), tasks(target))
                .withCurrentActiveTaskProcessId((key, partition) -> active.get(key + "-" + partition))
                .withCurrentStandbyTaskProcessIds((key, partition) -> standby.getOrDefault(key + "-" + partition, Set.of()))
                .withCurrentWarmupTaskProcessIds((key, partition) -> warmup.getOrDefault(key + "-" + partition, Set.of()))
                .withOwnedAssignment(reported.isNull() ? null : tasks(reported))
                .build();
            return Map.of(
                "state", now.state().value(), "epoch", now.memberEpoch(), "previous", now.previousMemberEpoch(),
                "held", rows(now.assignedTasks()), "revoking", rows(now.tasksPendingRevocation()));
        } catch (FencedMemberEpochException e) {
            return null;
        }
    }

    static TasksTuple tasks(JsonNode rows) {
        return new TasksTuple(read(rows.get(0), new Tasks()), read(rows.get(1), new Tasks()), read(rows.get(2), new Tasks()));
    }

    static TasksTupleWithEpochs held(JsonNode rows) {
        return new TasksTupleWithEpochs(
            read(rows.get(0), new Numbers()), read(rows.get(1), new Tasks()), read(rows.get(2), new Tasks()));
    }

    static Object rows(TasksTupleWithEpochs tasks) {
        return List.of(tasks.activeTasksWithEpochs(), tasks.standbyTasks(), tasks.warmupTasks());
    }
}
