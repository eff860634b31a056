import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.SSLSocket;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Reads one request per line and prints "ok RESULT" or "rejected REASON". Fields are separated by U+001F, and U+001E
 * stands for a line break. The requests are "rule RULES SUBJECT", and "server" or "client" with PORT and NAME=VALUE...
 */
public class Verdicts {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var output = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        for (String line; (line = input.readLine()) != null; ) {
            String[] fields = line.replace('\u001e', '\n').split("\u001f", -1);
            try {
                boolean isRule = fields[0].equals("rule");
                output.println("ok " + (isRule ? SslPrincipalMapper.fromRules(fields[1]).getName(fields[2]) : handshake(fields)));
            } catch (Exception error) {
                output.println("rejected " + error.toString().replaceAll("\\R", " "));
            }
        }
    }

    static String handshake(String[] fields) throws Exception {
        try (var plain = new Socket(InetAddress.getByName("127.0.0.1"), Integer.parseInt(fields[1]));
                var factory = new DefaultSslEngineFactory()) {
            Map<String, String> settings = new HashMap<>();
            for (int i = 2; i < fields.length; i++) {
                String[] setting = fields[i].split("=", 2);
                settings.put(setting[0], setting[1]);
            }
            factory.configure(new ConfigDef().withClientSslSupport().parse(settings));
            var sockets = factory.sslContext().getSocketFactory();
            var socket = (SSLSocket) sockets.createSocket(plain, "localhost", plain.getPort(), true);
            boolean isServer = fields[0].equals("server");
            socket.setUseClientMode(!isServer);
            socket.setNeedClientAuth(isServer);
            socket.startHandshake();
            socket.getInputStream().read();
            return "";
        }
    }
}
