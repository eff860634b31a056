package pykbroker.junit;

import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.opentest4j.TestAbortedException;

/** A test that uses a kit. The kit is not deleted until the test has reported its result. */
final class RunningTest {
    private static final Pattern INVOCATION = Pattern.compile("-invocation:#(\\d+)]");

    final Kit kit;
    private final ExtensionContext context;
    /** The first failure among the tests of a test factory, which JUnit does not count against the factory. */
    private Throwable dynamicFailure;

    RunningTest(ExtensionContext context, Kit kit) {
        kit.retain();
        this.context = context;
        this.kit = kit;
    }

    /** Returns a name such as {@code shop.OrdersTest#ships[2]}. A display name could differ between runs. */
    static String name(ExtensionContext context) {
        return className(context)
            + context.getTestMethod().map(method -> "#" + methodName(method)).orElse("")
            + INVOCATION.matcher(context.getUniqueId()).results().map(index -> "[" + index.group(1) + "]")
                .collect(Collectors.joining());
    }

    /** Begins with the outermost class that runs, because several classes can inherit the same nested class. */
    private static String className(ExtensionContext context) {
        Class<?> type = context.getRequiredTestClass();
        return context.getParent().filter(outer -> outer.getTestClass().isPresent())
            .map(outer -> className(outer) + (outer.getRequiredTestClass() == type ? "" : "$" + type.getSimpleName()))
            .orElse(type.getName());
    }

    /** Adds the parameter types if the method is overloaded. */
    private static String methodName(Method method) {
        boolean isOverloaded = Stream.of(method.getDeclaringClass().getDeclaredMethods())
            .anyMatch(other -> other.getName().equals(method.getName()) && !other.equals(method));
        return method.getName() + (!isOverloaded ? "" : Stream.of(method.getParameterTypes()).map(Class::getSimpleName)
            .collect(Collectors.joining(",", "(", ")")));
    }

    /** Returns whether the exception comes from an assumption of JUnit 5 or JUnit 4. */
    static boolean isAbort(Throwable error) {
        return error instanceof TestAbortedException
            || error.getClass().getName().matches("org\\.junit\\..*AssumptionViolatedException");
    }

    synchronized void dynamicTestFailed(Throwable error) {
        if (dynamicFailure == null && !isAbort(error)) {
            dynamicFailure = error;
        }
    }

    /** Reports the result, and prints the diagnoses of a failure. {@code thrown} is null if the test has passed. */
    synchronized void finish(Throwable thrown) {
        Throwable error = dynamicFailure == null ? thrown : dynamicFailure;
        String outcome = error == null ? "passed" : isAbort(error) ? "skipped" : "failed";
        Map<String, Object> result = new HashMap<>(Map.of("test", name(context), "outcome", outcome));
        result.put("error", outcome.equals("failed") ? describe(error) : null);
        try {
            String report = (String) ((Map<?, ?>) kit.call("test_result", result)).get("report");
            if (!report.isEmpty()) {
                System.err.println("pykbroker's report for " + name(context) + ":\n" + report);
            }
        } finally {
            kit.release();
        }
    }

    /** Returns the exception, its place in the test class, and its causes. */
    private String describe(Throwable error) {
        String place = Stream.of(error.getStackTrace())
            .filter(frame -> frame.getClassName().startsWith(context.getRequiredTestClass().getName()))
            .findFirst().map(frame -> "\n  at " + frame).orElse("");
        String causes = Stream.iterate(error.getCause(), cause -> cause != null, Throwable::getCause).limit(5)
            .map(cause -> "\nCaused by: " + shorten(cause)).collect(Collectors.joining());
        return shorten(error) + place + causes;
    }

    /** Returns a text that the broker accepts: it rejects very large requests, and lone surrogates. */
    private static String shorten(Throwable error) {
        return String.format("%.4000s", error).replaceAll("\\p{Cs}", "?");
    }
}
