package pykbroker.junit;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Starts a {@link Kit} for each test of the class, and passes it to parameters of that type.
 *
 * <p>A kit that a {@code @BeforeAll} method or a {@code PER_CLASS} constructor takes is shared by the class. In a
 * Spring test, each application context has one kit, and this annotation replaces {@code @EmbeddedKafka}.
 */
@Documented
@Inherited
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(KitExtension.class)
public @interface Pykbroker {
    /** The topics to create. */
    String[] topics() default {};

    /** The partitions of the listed and of automatically created topics (default: 1, or 2 in a Spring test). */
    int partitions() default -1;

    /** The number of brokers. */
    int brokers() default 1;

    /** Broker settings, each as {@code name=value}. */
    String[] settings() default {};

    /** SASL users, each as {@code name=password}. If an authorizer is set, the first one is a super user. */
    String[] users() default {};

    /** The Kafka release to behave like, such as "3.9" or "3.9-zookeeper". */
    String version() default "";

    /** Uses Kafka's timings instead of pykbroker's shorter ones. */
    boolean kafkaTiming() default false;

    /** The project file to start from (default: the pykbroker.toml in the working directory or above it). */
    String project() default "";

    /** Ignores pykbroker.toml. */
    boolean noProject() default false;

    /** If false, the kit has the project's topics and schemas, but not its records. */
    boolean projectRecords() default true;

    /** A file or a name of {@code pykbroker snapshot save}. A relative path begins at the working directory. */
    String snapshot() default "";

    /** The port of each broker. The ports must be consecutive (default: free ports). */
    int[] ports() default {};

    /** Spring's name for {@link #brokers}. */
    int value() default 1;

    /** Spring's other name for {@link #brokers}. */
    int count() default 1;

    /** Spring's name for {@link #settings}. */
    String[] brokerProperties() default {};

    /** A {@code classpath:} or {@code file:} resource with broker settings. The annotation's own take precedence. */
    String brokerPropertiesLocation() default "";

    /** The property that gets the kit's addresses, in addition to {@code spring.embedded.kafka.brokers}. */
    String bootstrapServersProperty() default "spring.kafka.bootstrap-servers";

    /** The seconds that {@code EmbeddedKafkaBroker.addTopics} waits. */
    int adminTimeout() default 10;

    /** Has no effect, because the operations {@code stop} and {@code kill} choose how a broker ends. */
    boolean controlledShutdown() default false;

    /** Has no effect. Use {@link #version} for the behavior of a cluster with ZooKeeper. */
    boolean kraft() default true;
}
