import java.util.stream.Stream;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the named test classes, and prints one line for each result. It starts much faster than Maven. */
public class RunTests implements TestExecutionListener {
    private volatile int exitCode;

    public static void main(String[] classes) {
        var listener = new RunTests();
        var selectors = Stream.of(classes).map(DiscoverySelectors::selectClass).toList();
        var request = LauncherDiscoveryRequestBuilder.request().selectors(selectors).build();
        LauncherFactory.create().execute(request, listener);
        System.exit(listener.exitCode);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (test.isTest() || result.getThrowable().isPresent()) {
            System.out.println(result.getStatus() + " " + test.getLegacyReportingName());
            result.getThrowable().ifPresent(error -> error.printStackTrace(System.out));
        }
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            exitCode = 1;
        }
    }
}
