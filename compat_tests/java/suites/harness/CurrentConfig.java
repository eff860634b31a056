package harness;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.server.config.DynamicBrokerConfig;

/** A node's settings, with the dynamic ones that it has applied. Tests read them to wait for a change. */
final class CurrentConfig extends KafkaConfig {
    /** It is null while the constructor of KafkaConfig runs. */
    private final Node node;
    private Map<String, String> dynamic = Map.of();

    CurrentConfig(Node node) {
        super(node.config.originals(), false);
        this.node = node;
    }

    @Override
    public Map<String, Object> originals() {
        refresh();
        return super.originals();
    }

    @Override
    public Map<String, ?> values() {
        refresh();
        return super.values();
    }

    /** Queries the node only for a dynamic setting. Listeners are left out, because most tests read them to connect. */
    @Override
    public Object get(String name) {
        if (DynamicBrokerConfig.ALL_DYNAMIC_CONFIGS.contains(name) && !name.contains("listener")) refresh();
        return super.get(name);
    }

    private synchronized void refresh() {
        if (node == null) return;
        Map<String, String> latest = new HashMap<>();
        try {
            var configs = node.metadata.image().configs();
            for (String name : List.of("", String.valueOf(node.id))) {
                latest.putAll(configs.configMapForResource(new ConfigResource(ConfigResource.Type.BROKER, name)));
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        if (latest.equals(dynamic)) return;
        dynamic = latest;
        Map<String, Object> settings = new HashMap<>(node.config.originals());
        settings.putAll(latest);
        updateCurrentConfig(new KafkaConfig(settings, false));
    }
}
