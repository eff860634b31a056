package pykbroker.junit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URL;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.MutablePropertySources;
import org.springframework.core.env.PropertySource;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.core.env.SystemEnvironmentPropertySource;
import org.springframework.core.io.UrlResource;
import org.springframework.core.io.support.PropertiesLoaderUtils;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.junit.jupiter.SpringExtension;
import org.springframework.util.ClassUtils;

/** Gives each application context of an annotated test a kit. Spring finds this class in spring.factories. */
final class SpringKits implements ContextCustomizerFactory, SpringSupport {
    private static final String NAME = "pykbroker";
    private static final String FACTORIES = "META-INF/spring.factories";
    private static final int DEFAULT_PARTITIONS = 2; // as in @EmbeddedKafka

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> test, List<ContextConfigurationAttributes> attributes) {
        Pykbroker annotation = TestContextAnnotationUtils.findMergedAnnotation(test, Pykbroker.class);
        if (annotation == null) {
            return null;
        }
        Server.get(); // the program starts while Spring prepares the context
        return new Customizer(annotation);
    }

    @Override
    public void checkRegistration() {
        String key = ContextCustomizerFactory.class.getName();
        String name = getClass().getName();
        try {
            for (URL file : Collections.list(getClass().getClassLoader().getResources(FACTORIES))) {
                if (PropertiesLoaderUtils.loadProperties(new UrlResource(file)).getProperty(key, "").contains(name)) {
                    return;
                }
            }
        } catch (IOException error) {
            throw new UncheckedIOException("@Pykbroker: cannot read " + FACTORIES, error);
        }
        throw new IllegalStateException("@Pykbroker is not registered with Spring. Add this entry to"
            + " src/test/resources/" + FACTORIES + ": " + key + "=" + name);
    }

    @Override
    public Object embeddedBroker(Class<?> type, Kit kit, KitOptions options) {
        return EmbeddedBroker.create(type, kit, options);
    }

    @Override
    public boolean isAutowired(ParameterContext parameter, ExtensionContext test) {
        return new SpringExtension().supportsParameter(parameter, test);
    }

    @Override
    public Object bean(ExtensionContext test, Class<?> type) {
        return SpringExtension.getApplicationContext(test).getBean(type);
    }

    @Override
    public Kit kit(ExtensionContext test) {
        ApplicationContext context = SpringExtension.getApplicationContext(test);
        Kit kit = context.getBean(NAME, Kit.class);
        PropertySource<?> source =
            ((ConfigurableApplicationContext) context).getEnvironment().getPropertySources().get(NAME);
        Map<String, Object> properties = ((MapPropertySource) source).getSource();
        SystemProperties.set(SystemProperties.SPRING, properties);
        SystemProperties.set(test.getUniqueId(), properties);
        return kit;
    }

    /** Spring caches contexts by their customizers, so classes with equal annotations can share a context. */
    private record Customizer(Pykbroker annotation) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration config) {
            MergedContextConfiguration parent = config.getParent();
            Kit kit = parent != null && parent.getContextCustomizers().contains(this)
                ? config.getParentApplicationContext().getBean(NAME, Kit.class)
                : start(context, config.getTestClass().getName());

            Map<String, Object> properties = SystemProperties.of(annotation, kit);
            SystemProperties.set(SystemProperties.SPRING, properties);
            // The precedence of system properties: below the test's own properties, above files and variables.
            MutablePropertySources sources = context.getEnvironment().getPropertySources();
            sources.addBefore(
                StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME, new MapPropertySource(NAME, properties));
            sources.addBefore(StandardEnvironment.SYSTEM_ENVIRONMENT_PROPERTY_SOURCE_NAME,
                new SystemEnvironmentPropertySource(NAME + "-systemEnvironment", runVariables(kit)));
        }

        private Kit start(ConfigurableApplicationContext context, String name) {
            var options = new KitOptions(
                annotation, DEFAULT_PARTITIONS, context.getEnvironment()::resolvePlaceholders, fileSettings(context));
            Kit kit = options.start(name);
            var beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerDisposableBean(NAME, kit::close); // the first to be registered is the last to be destroyed
            beans.registerSingleton(NAME, kit);
            if (ClassUtils.isPresent(KitExtension.EMBEDDED_BROKER, context.getClassLoader())) {
                Class<?> type = ClassUtils.resolveClassName(KitExtension.EMBEDDED_BROKER, context.getClassLoader());
                beans.registerSingleton("embeddedKafka", EmbeddedBroker.create(type, kit, options));
            }
            return kit;
        }

        private Properties fileSettings(ConfigurableApplicationContext context) {
            String location = context.getEnvironment().resolvePlaceholders(annotation.brokerPropertiesLocation());
            try {
                return location.isBlank()
                    ? new Properties() : PropertiesLoaderUtils.loadProperties(context.getResource(location));
            } catch (IOException error) {
                throw new UncheckedIOException("@Pykbroker: cannot read brokerPropertiesLocation " + location, error);
            }
        }
    }

    /**
     * Returns the variables that `pykbroker run` has set to its own broker, with the kit's addresses instead.
     * Otherwise they would override the application's files, and the application would bypass the kit.
     */
    private static Map<String, Object> runVariables(Kit kit) {
        Map<String, Object> variables = new HashMap<>();
        String servers = Server.variable("KAFKA_BOOTSTRAP_SERVERS", null);
        if (Server.variable("PYKBROKER_HTTP_URL", null) != null && servers != null) {
            Pattern address = Pattern.compile(Pattern.quote(servers) + "(?!\\d)"); // --env can put it into a text
            System.getenv().forEach((name, value) -> {
                if (address.matcher(value).find()) {
                    variables.put(name, address.matcher(value).replaceAll(kit.bootstrapServers()));
                } else if (value.equals(Server.variable("SCHEMA_REGISTRY_URL", null))) {
                    variables.put(name, kit.schemaRegistryUrl());
                }
            });
        }
        return variables;
    }
}
