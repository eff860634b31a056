package pykbroker.junit;

import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;

/** The calls that need Spring. Their class is loaded by name, so that the other files compile without it. */
interface SpringSupport {
    static SpringSupport load() {
        try {
            return (SpringSupport) Class.forName("pykbroker.junit.SpringKits").getDeclaredConstructor().newInstance();
        } catch (ReflectiveOperationException error) {
            throw new PykbrokerException("This test uses Spring, but this copy of pykbroker's package has no support"
                + " for it. Run `pykbroker sdk java --spring` in the folder of this module.", error);
        }
    }

    /** Throws if Spring would start the test's context without a kit. */
    void checkRegistration();

    boolean isAutowired(ParameterContext parameter, ExtensionContext test);

    Object bean(ExtensionContext test, Class<?> type);

    /** Returns the kit of the test's context, and points the system properties to it. */
    Kit kit(ExtensionContext test);

    Object embeddedBroker(Class<?> type, Kit kit, KitOptions options);
}
