package harness;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.ServerSocket;

/** Cycles through the ports that runner.py has reserved for this JVM. */
public final class Ports {
    private static final int FIRST = Integer.getInteger("harness.firstPort");
    private static final int COUNT = Integer.getInteger("harness.ports");
    private static int taken;

    public static boolean isLocal(InetAddress address) throws IOException {
        return address.isLoopbackAddress() || address.isAnyLocalAddress() || NetworkInterface.getByInetAddress(address) != null;
    }

    public static synchronized int next() {
        IOException failure = null;
        for (int attempt = 0; attempt < COUNT; attempt++) {
            int port = FIRST + taken++ % COUNT;
            try (ServerSocket socket = new ServerSocket()) {
                socket.bind(new InetSocketAddress(port));
                return port;
            } catch (IOException inUse) {
                failure = inUse;
            }
        }
        throw new IllegalStateException("no reserved port is free", failure);
    }
}
