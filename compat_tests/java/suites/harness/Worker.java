package harness;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Map;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the tests of each input line `CLASS METHOD...`. Prints a line of JSON for each case of a test, and for each
 * failure outside of a case, and then `clean`, `dirty`, or `once` if the class cannot run again in this JVM.
 */
public final class Worker implements TestExecutionListener {
    private static final PrintStream OUTPUT = System.out;
    private static final ObjectMapper JSON = new ObjectMapper();
    private long started = System.nanoTime();

    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        System.setOut(System.err);
        System.setIn(java.io.InputStream.nullInputStream());
        for (String line; (line = input.readLine()) != null; ) {
            List<String> words = List.of(line.split(" "));
            PostDiscoveryFilter filter = test -> FilterResult.includedIf(
                !(test.getSource().orElse(null) instanceof MethodSource source)
                    || source.getClassName().equals(words.get(0)) && words.contains(source.getMethodName()));
            var request = LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectClass(words.get(0))).filters(filter)
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true").build();
            Worker worker = new Worker();
            LauncherFactory.create().execute(request, worker);
            Servers.clear();
            if (!Evidence.FAULTS.isEmpty()) worker.print("", "the class", "FAILED", "");
            Evidence.MISSING.clear();
            Evidence.LOGS.clear();
            OUTPUT.println(!isClean() ? "dirty" : hasStaticCluster(Class.forName(words.get(0))) ? "once" : "clean");
        }
        Runtime.getRuntime().halt(0);
    }

    public static void exit(int status) {
        throw new IllegalStateException("the test has called System.exit(" + status + ")");
    }

    /** Returns whether the tests have left no client running and no login behind, which would fail later tests. */
    private static boolean isClean() {
        return System.getProperty("java.security.auth.login.config") == null && Thread.getAllStackTraces().values().stream()
            .flatMap(java.util.Arrays::stream).noneMatch(frame -> frame.getClassName().contains("kafka."));
    }

    private static boolean hasStaticCluster(Class<?> type) {
        return type != null && (hasStaticCluster(type.getSuperclass()) || java.util.Arrays.stream(type.getDeclaredFields())
            .anyMatch(field -> Modifier.isStatic(field.getModifiers()) && field.getGenericType().toString().contains(".Embedded")));
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        System.err.println("=== " + method(test) + " " + test.getDisplayName());
        started = System.nanoTime();
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        print(method(test), test.getDisplayName(), "ABORTED", reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (!test.isTest() && result.getStatus() == TestExecutionResult.Status.SUCCESSFUL) return;
        StringWriter trace = new StringWriter();
        result.getThrowable().ifPresent(error -> error.printStackTrace(new PrintWriter(trace)));
        print(method(test), test.getDisplayName(), result.getStatus().name(), trace.toString());
    }

    /** Returns an empty name for a whole class. */
    private static String method(TestIdentifier test) {
        return test.getSource().orElse(null) instanceof MethodSource source ? source.getMethodName() : "";
    }

    private void print(String method, String name, String status, String trace) {
        Evidence.RUNNING.forEach(process -> Evidence.LOGS.add(process.log.toString()));
        OUTPUT.println(JSON.valueToTree(Map.of(
            "method", method, "name", name, "status", status, "trace", trace,
            "seconds", (System.nanoTime() - started) / 1e9,
            "missing", Evidence.take(Evidence.MISSING), "faults", Evidence.take(Evidence.FAULTS), "logs", Evidence.take(Evidence.LOGS))));
    }
}
