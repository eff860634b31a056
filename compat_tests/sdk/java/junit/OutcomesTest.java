import static org.junit.jupiter.api.Assertions.*;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.extension.*;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import pykbroker.junit.*;

/** These tests end in every possible way. The Python test checks what the broker is told. */
@ExtendWith(OutcomesTest.FailsLate.class)
@Pykbroker
class OutcomesTest {
    static class FailsLate implements AfterEachCallback {
        @Override
        public void afterEach(ExtensionContext context) {
            assertNotEquals("failsInAnotherExtension()", context.getDisplayName());
        }
    }

    @AfterEach
    void tearDown(TestInfo test) {
        assertNotEquals("failsInAfterEach()", test.getDisplayName());
    }

    @Test
    void failsInAWait(Kit kafka) {
        kafka.call("fail", Map.of("api", "Produce", "error", "NOT_ENOUGH_REPLICAS"));
        kafka.waitForRecords("ordres", 1, Duration.ofMillis(1));
    }

    @Test
    void failsInAfterEach() {
    }

    @Test
    void failsInAnotherExtension() {
    }

    @Test
    void isAborted() {
        Assumptions.assumeTrue(false);
    }

    @Test
    @Disabled
    void isDisabled() {
    }

    @Test
    void closesItsKitAndIsInterrupted(Kit kafka) {
        kafka.close();
        Thread.currentThread().interrupt();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void hasParameters(boolean passes, Kit kafka) {
        assertTrue(passes);
    }

    @TestFactory
    List<DynamicTest> isAFactory(Kit kafka) {
        return List.of(DynamicTest.dynamicTest("a", () -> fail("dynamic")), DynamicTest.dynamicTest("b", kafka::topics));
    }
}

@Pykbroker
class SharedTest {
    static Kit shared;

    @BeforeAll
    static void setUp(Kit kafka) {
        shared = kafka;
    }

    @AfterAll
    static void tearDown(Kit kafka) {
        assertSame(shared, kafka);
    }

    @Test
    void outer(Kit kafka) {
        assertSame(shared, kafka);
    }

    @Nested
    class Inner {
        @Test
        void inner(Kit kafka) {
            assertSame(shared, kafka);
        }
    }
}

@Pykbroker
abstract class Contract {
    @Nested
    class Inherited {
        @Test
        void overloaded() {
        }

        @Test
        void overloaded(Kit kafka) {
        }
    }
}

class SubclassTest extends Contract {
}

@Pykbroker
class PassingTest {
    @Test
    void passes() {
    }
}

@Pykbroker
class KilledTest {
    @Test
    void isKilled(Kit kafka) throws Exception {
        kafka.produce("orders", "tea");
        new ProcessBuilder("sh", "-c", "kill -9 " + ProcessHandle.current().pid()).start().waitFor();
    }
}

/** Each nested class has a mistake. */
class MistakesTest {
    abstract static class Base {
        @Test
        void runs() {
        }
    }

    @Nested
    @Pykbroker(brokerProperties = "num.partitons=3")
    class Typo extends Base {
    }

    @Nested
    @Pykbroker(brokerPropertiesLocation = "absent.properties")
    class Location extends Base {
    }

    @Nested
    @Pykbroker(count = 2, ports = {1, 3})
    class Ports extends Base {
    }

    @Nested
    @Pykbroker(count = 2, brokers = 3)
    class Counts extends Base {
    }

    @Nested
    @Pykbroker(brokerProperties = "listeners=A://localhost:0,B://localhost:2")
    class SecondPort extends Base {
    }

    @Nested
    @Pykbroker(brokerProperties = "listeners=PLAINTEXT://kafka.invalid:0")
    class Host extends Base {
    }

    @Nested
    @Pykbroker(users = "ann:tea")
    class Users extends Base {
    }

    @Nested
    @Pykbroker
    class PerTestConstructor extends Base {
        PerTestConstructor(Kit kafka) {
        }
    }
}

@Pykbroker
class LeavesAnOrderTest {
    @BeforeAll
    static void share(Kit kafka) {
    }

    @BeforeEach
    void clear(Kit kafka) {
        kafka.call("clear");
    }

    @ParameterizedTest
    @ValueSource(strings = {"coffee", "tea"})
    void ordersTea(String drink, Kit kafka) {
        kafka.produce("orders", drink);
        assertEquals("tea", drink);
    }
}
