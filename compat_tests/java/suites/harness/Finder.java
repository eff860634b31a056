package harness;

import java.io.IOException;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.TreeSet;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import net.bytebuddy.jar.asm.ClassReader;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Prints `CLASS#METHOD` for each test in the given jars that can start a cluster. */
public final class Finder {
    /** Matches the classes that build a cluster. A test has a cluster if its class or a parent refers to one of them. */
    private static final Pattern BUILDER = Pattern.compile(
        "kafka/server/QuorumTestHarness|common/test/KafkaClusterTestKit|/EmbeddedKafkaCluster|/EmbeddedConnect");
    private static final Pattern JUNIT = Pattern.compile("org/junit/jupiter/");
    private static final Pattern ANNOTATION = Pattern.compile("common.test.api.Cluster(Test|Tests|Template)\\b");

    public static void main(String[] jars) throws Exception {
        var output = System.out;
        System.setOut(System.err);
        TreeSet<String> tests = new TreeSet<>();
        for (String path : jars) {
            try (JarFile jar = new JarFile(path)) {
                for (JarEntry entry : jar.stream().filter(entry -> entry.getName().endsWith(".class")).toList()) {
                    addTests(entry.getName().replaceFirst("\\.class$", ""), tests);
                }
            }
        }
        tests.forEach(output::println);
    }

    private static void addTests(String path, TreeSet<String> tests) throws Exception {
        boolean buildsCluster = refersTo(path, BUILDER) && refersTo(path, JUNIT);
        if (!buildsCluster && !refersTo(path, ANNOTATION)) return;
        Class<?> type = Class.forName(path.replace('/', '.'), false, Finder.class.getClassLoader());
        if (Modifier.isAbstract(type.getModifiers())) return;
        type.getMethods(); // fails if a library is missing, where JUnit would leave the class out
        type.getDeclaredMethods();
        TestPlan plan = LauncherFactory.create().discover(
            LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(type)).build());
        plan.getRoots().stream().flatMap(root -> plan.getDescendants(root).stream()).forEach(test -> {
            if (test.getSource().orElse(null) instanceof MethodSource source && (buildsCluster || isAnnotated(source))) {
                tests.add(source.getClassName() + "#" + source.getMethodName());
            }
        });
    }

    private static boolean isAnnotated(MethodSource source) {
        return Arrays.stream(source.getJavaMethod().getAnnotations())
            .anyMatch(annotation -> ANNOTATION.matcher(annotation.annotationType().getName()).find());
    }

    private static boolean refersTo(String path, Pattern pattern) throws IOException {
        if (path == null || path.startsWith("java/")) return false;
        try (var in = ClassLoader.getSystemResourceAsStream(path + ".class")) {
            if (in == null) return false; // a parent in a library that only unit tests need
            byte[] bytes = in.readAllBytes();
            return pattern.matcher(new String(bytes, StandardCharsets.ISO_8859_1)).find()
                || refersTo(new ClassReader(bytes).getSuperName(), pattern);
        }
    }
}
