package pykbroker.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** Runs `pykbroker kits`, which exits when this JVM's end closes the pipe to its standard input. */
final class KitsProcess {
    private static final String INSTALL = "Install or upgrade it with `uv tool install`, as pykbroker's README"
        + " describes, or set the environment variable PYKBROKER to the path of the program.";
    private static final String READY = "pykbroker http: ";
    private static final int START_TIMEOUT_SECONDS = 120;
    private static final int MAX_ERROR_CHARACTERS = 20_000;

    private final String program;
    private final Process process;
    private final StringBuffer errors = new StringBuffer();
    private final CompletableFuture<String> url;
    private final CompletableFuture<?> errorsEnded;

    KitsProcess(String program) {
        this.program = program;
        try {
            process = new ProcessBuilder(program, "kits").start();
        } catch (IOException error) {
            throw new PykbrokerException(
                "The program pykbroker is missing or cannot be run (" + error.getMessage() + "). " + INSTALL, error);
        }
        url = inThread(this::readUrl);
        errorsEnded = inThread(this::readErrors);
    }

    /** Waits until the program serves the HTTP API, and returns its URL. */
    String url() throws InterruptedException {
        try {
            String found = url.get(START_TIMEOUT_SECONDS, TimeUnit.SECONDS);
            if (found != null) {
                return found;
            }
            errorsEnded.get(START_TIMEOUT_SECONDS, TimeUnit.SECONDS);
            throw failure("exited without starting, probably because it is too old", null);
        } catch (ExecutionException | TimeoutException error) {
            url.completeExceptionally(error); // later tests fail without waiting again
            process.destroy();
            throw failure("did not start within " + START_TIMEOUT_SECONDS + " seconds", error);
        }
    }

    private PykbrokerException failure(String what, Throwable cause) {
        return new PykbrokerException(
            "`" + program + " kits` " + what + ". " + INSTALL + " Its error output:\n" + errors, cause);
    }

    private String readUrl() {
        return process.inputReader(UTF_8).lines().filter(line -> line.startsWith(READY))
            .map(line -> line.substring(READY.length()).strip()).findFirst().orElse(null);
    }

    private Void readErrors() {
        try (BufferedReader reader = process.errorReader(UTF_8)) {
            reader.lines().filter(line -> errors.length() < MAX_ERROR_CHARACTERS)
                .forEach(line -> errors.append(line).append('\n'));
            return null;
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static <T> CompletableFuture<T> inThread(Supplier<T> work) {
        return CompletableFuture.supplyAsync(work, Thread.ofPlatform().name("pykbroker-output").daemon()::start);
    }
}
