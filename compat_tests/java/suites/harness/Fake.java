package harness;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.mockito.MockMakers;
import org.mockito.Mockito;
import scala.jdk.javaapi.CollectionConverters;

/**
 * The methods of an object that Kafka's tests expect in their own JVM. Each one queries or controls the real node, or
 * reads its files. A call of any other method ends the test, which then counts as one that needs Kafka's memory.
 *
 * A method may return another Fake, or null for an empty Option or Optional. The result gets the declared return type,
 * so the same code serves Kafka releases that have that type in different packages.
 */
final class Fake {
    interface Body {
        Object call(Object[] arguments) throws Exception;
    }

    interface Action {
        void run() throws Exception;
    }

    private final Map<String, Body> methods = new HashMap<>();
    private Class<?> subclass;
    private Callable<?> delegate;

    Fake on(String name, Body body) {
        methods.put(name, body);
        return this;
    }

    Fake get(String name, Callable<?> value) {
        return on(name, arguments -> value.call());
    }

    Fake run(String name, Action action) {
        return on(name, arguments -> {
            action.run();
            return null;
        });
    }

    /** Uses this class instead of the declared return type, for tests that cast the result. */
    Fake as(Class<?> type) {
        subclass = type;
        return this;
    }

    /** Passes all other calls to the object that `current` returns at that moment. */
    Fake otherwise(Callable<?> current) {
        delegate = current;
        return this;
    }

    boolean has(String name) {
        return methods.containsKey(name);
    }

    Object call(Method method, Object[] arguments) throws Throwable {
        if (has(method.getName())) return convert(methods.get(method.getName()).call(arguments), method.getGenericReturnType());
        if (delegate == null) throw Evidence.needsMemory(method.getDeclaringClass().getSimpleName() + "." + method.getName());
        try {
            return method.invoke(delegate.call(), arguments);
        } catch (java.lang.reflect.InvocationTargetException error) {
            throw error.getCause();
        }
    }

    /** Returns an object of this type with these methods. */
    <T> T mock(Class<T> type) {
        // A subclass is much cheaper than the default, which instruments the class and all of its parents.
        String maker = Modifier.isFinal(type.getModifiers()) ? MockMakers.INLINE : MockMakers.SUBCLASS;
        return Mockito.mock(type, Mockito.withSettings().mockMaker(maker).stubOnly().defaultAnswer(invocation ->
            invocation.getMethod().getName().equals("toString")
                ? type.getSimpleName() : call(invocation.getMethod(), invocation.getRawArguments())));
    }

    private static Object convert(Object value, Type type) {
        Type raw = type instanceof ParameterizedType generic ? generic.getRawType() : type;
        if (raw == scala.Option.class && !(value instanceof scala.Option)) return scala.Option.apply(content(value, type));
        if (raw == Optional.class && !(value instanceof Optional)) return Optional.ofNullable(content(value, type));
        if (raw == scala.collection.Seq.class && value instanceof List<?> list) return CollectionConverters.asScala(list);
        if (!(value instanceof Fake fake)) return value;
        Class<?> wanted = fake.subclass != null ? fake.subclass : (Class<?>) raw;
        return fake.mock(wanted);
    }

    private static Object content(Object value, Type option) {
        return convert(value, ((ParameterizedType) option).getActualTypeArguments()[0]);
    }
}
