package harness;

import static net.bytebuddy.matcher.ElementMatchers.any;
import static net.bytebuddy.matcher.ElementMatchers.isDeclaredBy;
import static net.bytebuddy.matcher.ElementMatchers.isPublic;
import static net.bytebuddy.matcher.ElementMatchers.isStatic;
import static net.bytebuddy.matcher.ElementMatchers.nameContains;
import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.namedOneOf;
import static net.bytebuddy.matcher.ElementMatchers.none;
import static net.bytebuddy.matcher.ElementMatchers.not;

import java.io.File;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.security.KeyPair;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.asm.MemberSubstitution;
import net.bytebuddy.description.type.TypeDescription;
import net.bytebuddy.dynamic.ClassFileLocator;
import net.bytebuddy.implementation.MethodDelegation;
import net.bytebuddy.pool.TypePool;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode;

/**
 * Writes copies of Kafka's server classes whose methods control a process instead. They come first on the class path.
 * Every kind of test cluster is made of these classes, so the tests and their own setup code stay unchanged.
 */
public final class Rewriter {
    private static final ClassFileLocator CLASSES = ClassFileLocator.ForClassLoader.ofSystemLoader();
    private static final TypePool TYPES = TypePool.Default.of(CLASSES);

    public static void main(String[] arguments) throws Exception {
        File folder = new File(arguments[0]);
        for (String name : new String[] {"BrokerServer", "ControllerServer", "SharedServer"}) {
            TypeDescription type = TYPES.describe("kafka.server." + name).resolve();
            var methods = isDeclaredBy(type).and(isPublic()).and(not(isStatic())).and(not(nameContains("$")));
            new ByteBuddy().rebase(type, CLASSES)
                .method(name.equals("SharedServer") ? methods.and(namedOneOf("raftManager", "loader")) : methods)
                .intercept(MethodDelegation.to(Servers.Calls.class))
                .make().saveIn(folder);
        }
        advise("org.apache.kafka.server.ServerSocketFactory$KafkaServerSocketFactory", "openServerSocket", Bind.class, folder);
        advise("org.apache.kafka.common.test.KafkaClusterTestKit", "close", Close.class, folder);
        advise("org.apache.kafka.common.network.Selector", "doConnect", Connect.class, folder);
        advise("org.apache.kafka.test.TestSslUtils", "generateKeyPair", SavedKey.class, folder);
        advise("kafka.server.ControllerMutationQuotaTest$", "principal_$eq", SetPrincipal.class, folder);
        advise("kafka.server.RequestQuotaTest$", "principal_$eq", SetPrincipal.class, folder);
        advise("org.apache.kafka.connect.runtime.WorkerConfig", "pluginDiscovery", NoScan.class, folder);
        replaceExit(folder);
    }

    /** Some tests let a tool call System.exit, which would end the other tests too. */
    private static void replaceExit(File folder) throws IOException, NoSuchMethodException {
        var exit = TYPES.describe("org.apache.kafka.common.utils.internals.Exit");
        if (!exit.isResolved()) exit = TYPES.describe("org.apache.kafka.common.utils.Exit"); // before Kafka 4.4
        new ByteBuddy().ignore(none()).redefine(exit.resolve(), CLASSES)
            .visit(MemberSubstitution.relaxed().method(isDeclaredBy(System.class).and(named("exit")))
                .replaceWith(Worker.class.getMethod("exit", int.class)).on(any()))
            .make().saveIn(folder);
    }

    private static void advise(String type, String method, Class<?> advice, File folder) throws IOException {
        new ByteBuddy().redefine(TYPES.describe(type).resolve(), CLASSES)
            .visit(Advice.to(advice).on(named(method))).make().saveIn(folder);
    }

    /** Replaces port 0, because the kernel could give such a port to another socket while the node is down. */
    static final class Bind {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 1, readOnly = false) InetSocketAddress address) {
            if (address.getPort() == 0) address = new InetSocketAddress(address.getAddress(), Ports.next());
        }
    }

    /** Kills all nodes together, because a combined node would have to restart to outlive its broker. */
    static final class Close {
        @Advice.OnMethodEnter
        static void enter(@Advice.This org.apache.kafka.common.test.KafkaClusterTestKit kit) {
            Servers.kill(kit);
        }
    }

    /** Keeps the clients on this machine. A test of a wrong address would otherwise send packets there. */
    static final class Connect {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(1) InetSocketAddress address) throws IOException {
            if (!address.isUnresolved() && !Ports.isLocal(address.getAddress())) {
                throw new ConnectException("the harness allows only addresses of this machine");
            }
        }
    }

    /** Keeps each worker of Kafka Connect from scanning all jars for plug-ins, which would take most of a test's time. */
    static final class NoScan {
        @Advice.OnMethodExit
        static void exit(@Advice.Return(readOnly = false) PluginDiscoveryMode mode) {
            mode = PluginDiscoveryMode.SERVICE_LOAD;
        }
    }

    static final class SavedKey {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static KeyPair enter(@Advice.Argument(0) String algorithm) throws Exception {
            return algorithm.equals("RSA") ? Keys.next() : null;
        }

        @Advice.OnMethodExit
        static void exit(@Advice.Enter KeyPair saved, @Advice.Return(readOnly = false) KeyPair result) {
            if (saved != null) result = saved;
        }
    }

    /** Passes on the principal that a test sets in a variable, for its principal builder to return. */
    static final class SetPrincipal {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(0) KafkaPrincipal principal) throws IOException {
            QuotaFakes.setPrincipal(principal);
        }
    }
}
