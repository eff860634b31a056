package harness;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArraySet;

/** Collects what the nodes and fakes have seen during the current test, because a test may swallow their exceptions. */
final class Evidence {
    /** The internal methods that the test has called, and that no fake supplies. */
    static final Set<String> MISSING = new CopyOnWriteArraySet<>();
    /** Crashes and tracebacks of nodes. Each one fails the test. */
    static final Set<String> FAULTS = new CopyOnWriteArraySet<>();
    static final Set<NodeProcess> RUNNING = ConcurrentHashMap.newKeySet();
    /** The logs of the nodes that have run during the test. */
    static final Set<String> LOGS = new CopyOnWriteArraySet<>();

    /** Returns a LinkageError, because the retry loops of Kafka's tests catch most other errors until they time out. */
    static Error needsMemory(String method) {
        MISSING.add(method);
        return new LinkageError("the test needs Kafka's memory: " + method);
    }

    static List<String> take(Set<String> values) {
        List<String> taken = new ArrayList<>(values);
        values.removeAll(taken);
        return taken;
    }
}
