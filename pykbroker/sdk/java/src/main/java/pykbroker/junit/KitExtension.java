package pykbroker.junit;

import static org.junit.platform.commons.support.AnnotationSupport.findAnnotatedFields;
import static org.junit.platform.commons.support.AnnotationSupport.findAnnotation;
import static org.junit.platform.commons.support.AnnotationSupport.findRepeatableAnnotations;
import static org.junit.platform.commons.support.AnnotationSupport.isAnnotated;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeTestExecutionCallback;
import org.junit.jupiter.api.extension.DynamicTestInvocationContext;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.extension.TestWatcher;

/**
 * Gives each test its kit, and reports the test's result to it.
 *
 * <p>A test gets its kit after the BeforeEachCallbacks, because Spring may replace the context in its callback. The
 * result is reported by the TestWatcher methods, because another extension's AfterEachCallback can still fail a test.
 */
final class KitExtension implements ParameterResolver, InvocationInterceptor, BeforeTestExecutionCallback,
        BeforeAllCallback, AfterEachCallback, AfterAllCallback, TestWatcher {
    static final String EMBEDDED_BROKER = "org.springframework.kafka.test.EmbeddedKafkaBroker";
    private static final String SPRING_EXTENSION = "org.springframework.test.context.junit.jupiter.SpringExtension";
    private static final ExtensionContext.Namespace SHARED = ExtensionContext.Namespace.create(KitExtension.class);

    /** By unique id. JUnit closes a test's own store before it calls a TestWatcher. */
    private final Map<String, RunningTest> running = new ConcurrentHashMap<>();

    /** The kit of a class. JUnit closes it through the first interface before 5.13, and then through the second. */
    @SuppressWarnings("deprecation") // users compile this file, possibly with a new JUnit and -Werror
    private record SharedKit(Kit kit, String owner)
            implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            SystemProperties.restore(owner);
            kit.close();
        }
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        if (usesSpring(context)) { // without a kit, the application would connect to the broker in its own files
            SpringSupport.load().checkRegistration();
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        return (type == Kit.class || type.getName().equals(EMBEDDED_BROKER))
            && !(usesSpring(context) && SpringSupport.load().isAutowired(parameter, context));
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        if (usesSpring(context) && (type != Kit.class || context.getTestMethod().isEmpty())) {
            return SpringSupport.load().bean(context, type);
        }
        Kit kit = context.getTestMethod().isPresent() ? begin(context).kit : share(parameter, context);
        return type == Kit.class ? kit
            : kit.embeddedBroker(() -> SpringSupport.load().embeddedBroker(type, kit, options(context)));
    }

    @Override
    public void interceptBeforeEachMethod(Invocation<Void> invocation, ReflectiveInvocationContext<Method> method,
            ExtensionContext context) throws Throwable {
        begin(context);
        invocation.proceed();
    }

    @Override
    public void beforeTestExecution(ExtensionContext context) {
        begin(context);
    }

    @Override
    public void interceptDynamicTest(Invocation<Void> invocation, DynamicTestInvocationContext test,
            ExtensionContext context) throws Throwable {
        try {
            invocation.proceed();
        } catch (Throwable error) {
            outwards(context).map(outer -> running.get(outer.getUniqueId())).filter(Objects::nonNull)
                .forEach(factory -> factory.dynamicTestFailed(error));
            throw error;
        }
    }

    @Override
    public void afterEach(ExtensionContext context) {
        RunningTest test = running.get(context.getUniqueId());
        Thread.interrupted(); // an interrupt that the test has left would cancel the calls
        if (isAnnotated(context.getTestMethod(), TestFactory.class)) { // JUnit calls no TestWatcher for it
            finish(context, context.getExecutionException().orElse(null));
        } else if (test != null) {
            test.kit.call("check_brokers"); // a crash must fail the test, which a TestWatcher cannot do
        }
    }

    @Override
    public void testSuccessful(ExtensionContext context) {
        finish(context, null);
    }

    @Override
    public void testAborted(ExtensionContext context, Throwable cause) {
        finish(context, cause);
    }

    @Override
    public void testFailed(ExtensionContext context, Throwable cause) {
        finish(context, cause);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        if (usesSpring(context)) {
            SystemProperties.restore(SystemProperties.SPRING); // or a later context could join this kit's groups
        } else if (shared(context) != null) { // a failure of @BeforeAll or @AfterAll belongs to no test
            context.getExecutionException().ifPresent(error -> new RunningTest(context, shared(context)).finish(error));
        }
    }

    private RunningTest begin(ExtensionContext context) {
        RunningTest test = running.get(context.getUniqueId());
        if (test == null) {
            Kit shared = usesSpring(context) ? SpringSupport.load().kit(context) : shared(context);
            Kit kit = shared == null ? options(context).start(RunningTest.name(context)) : shared;
            test = new RunningTest(context, kit);
            running.put(context.getUniqueId(), test);
            if (!usesSpring(context)) {
                SystemProperties.set(context.getUniqueId(), SystemProperties.of(annotation(context), kit));
            }
            if (shared == null) {
                kit.close(); // the test is now its only user
            }
        }
        return test;
    }

    private void finish(ExtensionContext context, Throwable error) {
        SystemProperties.restore(context.getUniqueId());
        RunningTest test = running.remove(context.getUniqueId());
        if (test != null) {
            test.finish(error);
        }
    }

    /** Is synchronized, because the constructors of parallel tests must get the same kit. */
    private static synchronized Kit share(ParameterContext parameter, ExtensionContext context) {
        if (shared(context) == null) {
            boolean isPerTest = parameter.getDeclaringExecutable() instanceof Constructor
                && parameter.getParameter().getType() == Kit.class // @EmbeddedKafka has one broker for the class
                && context.getTestInstanceLifecycle().orElse(null) != TestInstance.Lifecycle.PER_CLASS;
            if (isPerTest || isAnnotated(parameter.getDeclaringExecutable(), AfterAll.class)) {
                throw new ParameterResolutionException("Each test has its own kit, so there is none for "
                    + parameter.getDeclaringExecutable() + ". Take the kit in @BeforeEach or @AfterEach, or share one"
                    + " kit by taking it in @BeforeAll.");
            }
            Kit kit = options(context).start(RunningTest.name(context));
            context.getStore(SHARED).put(annotatedClass(context), new SharedKit(kit, context.getUniqueId()));
            SystemProperties.set(context.getUniqueId(), SystemProperties.of(annotation(context), kit));
        }
        return shared(context);
    }

    /** Returns the kit that this class or an enclosing one shares under the same annotation, or null. */
    private static Kit shared(ExtensionContext context) {
        SharedKit shared = context.getStore(SHARED).get(annotatedClass(context), SharedKit.class);
        return shared == null ? null : shared.kit();
    }

    private static KitOptions options(ExtensionContext context) {
        return new KitOptions(annotation(context), context.getRequiredTestClass().getClassLoader());
    }

    private static Pykbroker annotation(ExtensionContext context) {
        return findAnnotation(annotatedClass(context), Pykbroker.class).orElseThrow();
    }

    private static Class<?> annotatedClass(ExtensionContext context) {
        return classes(context).filter(type -> isAnnotated(type, Pykbroker.class)).findFirst().orElseThrow();
    }

    /** Compares names, because Spring may be absent. */
    private static boolean usesSpring(ExtensionContext context) {
        return classes(context).flatMap(KitExtension::extensions)
            .anyMatch(extension -> extension.getName().equals(SPRING_EXTENSION));
    }

    private static Stream<Class<?>> extensions(Class<?> test) {
        return Stream.concat(
            findRepeatableAnnotations(test, ExtendWith.class).stream().flatMap(with -> Stream.of(with.value())),
            findAnnotatedFields(test, RegisterExtension.class).stream().map(Field::getType));
    }

    private static Stream<Class<?>> classes(ExtensionContext context) {
        return outwards(context).flatMap(outer -> outer.getTestClass().stream());
    }

    private static Stream<ExtensionContext> outwards(ExtensionContext context) {
        return Stream.iterate(context, Objects::nonNull, inner -> inner.getParent().orElse(null));
    }
}
