import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;

// Exit is in the first package in Kafka 4.3, in the second in 4.4.
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;

/** Runs many of Kafka's tools in one JVM. Each input line has the tool's standard input in base64, its class and its
 *  arguments, separated by 0x1f. The output is what the tool printed on both streams, then 0x1e and its exit code. */
public class Tools {
    static volatile CompletableFuture<Integer> code;

    public static void main(String[] arguments) throws Exception {
        Exit.setExitProcedure((status, message) -> end(status));
        Exit.setHaltProcedure((status, message) -> end(status));
        PrintStream out = System.out;
        System.setErr(out);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split("\u001f", -1);
            System.setIn(new ByteArrayInputStream(Base64.getDecoder().decode(words[0])));
            code = new CompletableFuture<>();
            Thread tool = new Thread(() -> run(words[1], Arrays.copyOfRange(words, 2, words.length)));
            tool.setDaemon(true);
            tool.start();
            out.printf("%n\u001e%d%n", code.get());
            out.flush();
        }
    }

    /** As System.exit, nothing of the tool runs after it. */
    static void end(int status) {
        code.complete(status);
        while (true) {
            LockSupport.park();
        }
    }

    static void run(String tool, String[] arguments) {
        CompletableFuture<Integer> ours = code;
        try {
            Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) arguments);
            ours.complete(0);
        } catch (InvocationTargetException e) {
            e.getCause().printStackTrace();
            ours.complete(1);
        } catch (ReflectiveOperationException e) {
            e.printStackTrace();
            ours.complete(1);
        }
    }
}
