package harness;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.concurrent.TimeUnit;

/**
 * One run of a node, which node_server.py starts. A socket is its standard input and output.
 * This class starts no thread, because Kafka's tests fail if they find one that they do not know.
 */
final class NodeProcess {
    private static final long TIMEOUT_MS = 120_000;
    private static final String READY = "ready: ";
    final Path log;
    private final SocketChannel socket;
    private final StringBuilder output = new StringBuilder();
    private final ProcessHandle handle;
    private boolean ended;
    private volatile boolean ready;
    private volatile boolean shouldRun = true;

    NodeProcess(int id, Properties settings) throws IOException {
        log = Files.createTempFile(Path.of(System.getProperty("harness.logs")), "node-" + id + "-", ".stderr");
        Path file = Path.of(log.toString().replace(".stderr", ".properties"));
        try (var out = Files.newOutputStream(file)) {
            settings.store(out, null);
        }
        socket = SocketChannel.open(UnixDomainSocketAddress.of(System.getProperty("harness.nodeServer")));
        String jaas = System.getProperty("java.security.auth.login.config", "");
        socket.write(StandardCharsets.UTF_8.encode(file + "\t" + log + "\t" + jaas + "\t" + System.getProperty("user.dir") + "\n"));
        socket.configureBlocking(false);
        if (!await("\n")) throw new IOException("the node server has not started a process");
        handle = ProcessHandle.of(Long.parseLong(output.substring(0, output.indexOf("\n")))).orElse(null);
        Evidence.RUNNING.add(this);
        Evidence.LOGS.add(log.toString());
    }

    void awaitReady() throws IOException {
        ready = await(READY);
        if (ready) return;
        boolean wasStopped = !shouldRun;
        kill();
        if (!wasStopped) throw new IllegalStateException("the node did not start: " + lastLines());
    }

    boolean isReady() {
        return ready;
    }

    boolean isAlive() {
        return shouldRun && handle != null && handle.isAlive();
    }

    /** Shuts the node down gracefully. */
    void stop() throws IOException {
        if (!beginStop()) return;
        socket.shutdownOutput();
        await(null);
        if (!ended) Evidence.FAULTS.add("a node does not stop: " + lastLines());
        finishStop();
    }

    void kill() throws IOException {
        if (beginStop()) finishStop();
    }

    private boolean beginStop() {
        if (!Evidence.RUNNING.remove(this)) return false;
        if (!isAlive() && ready) Evidence.FAULTS.add("a node has exited: " + lastLines());
        shouldRun = false;
        return true;
    }

    private void finishStop() throws IOException {
        if (handle != null) handle.destroyForcibly();
        await(null);
        socket.close();
        String text = readLog();
        int traceback = text.indexOf("Traceback (most recent call last)");
        if (traceback >= 0) Evidence.FAULTS.add(text.substring(traceback, Math.min(text.length(), traceback + 3000)));
    }

    /** Reads the output until it contains `text`, ends, or times out. Returns whether it contains the text. */
    private synchronized boolean await(String text) throws IOException {
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS);
        boolean interrupted = false;
        try (Selector selector = Selector.open()) {
            if (!ended) socket.register(selector, SelectionKey.OP_READ);
            while (!ended && (text == null || output.indexOf(text) < 0) && System.nanoTime() < deadline) {
                interrupted |= Thread.interrupted();
                selector.select(1000);
                selector.selectedKeys().clear();
                ByteBuffer buffer = ByteBuffer.allocate(1024);
                ended = socket.read(buffer) < 0;
                output.append(StandardCharsets.UTF_8.decode(buffer.flip()));
            }
        } finally {
            if (interrupted) Thread.currentThread().interrupt();
        }
        return text != null && output.indexOf(text) >= 0;
    }

    private String lastLines() {
        String text = readLog();
        return text.substring(Math.max(0, text.length() - 600)).strip();
    }

    private String readLog() {
        try (var in = new java.io.FileInputStream(log.toFile())) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
