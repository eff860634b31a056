package harness;

import java.util.Properties;
import kafka.server.BrokerServer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.coordinator.group.GroupConfig;

/** Supplies a broker's settings, and the state of its coordinators and of its registration. */
final class BrokerFakes {
    static void addTo(Fake broker, Node node) {
        CurrentConfig config = new CurrentConfig(node);
        broker.get("config", () -> config)
            .get("groupConfigManager", () -> groupConfigs(node))
            .get("groupCoordinator", () -> groupConfigs(node).get("groupMetadataTopicConfigs", () -> offsetsTopicConfigs(node)))
            .get("transactionCoordinator", () -> new Fake().get("transactionTopicConfigs", () -> transactionTopicConfigs(node)))
            .get("lifecycleManager", () -> new Fake()
                .get("brokerEpoch", () -> node.metadata.image().cluster().broker(node.id).epoch()))
            .get("dataPlaneRequestProcessor", () -> new Fake()
                .get("brokerId", () -> node.id)
                .get("clusterId", node.shared::clusterId)
                .get("metadataCache", () -> property(broker, "metadataCache"))
                .get("authorizerPlugin", () -> property(broker, "authorizerPlugin"))
                .get("quotas", () -> property(broker, "quotaManagers"))
                .get("isConsumerGroupProtocolEnabled", () -> isConsumerProtocolEnabled(node)));
    }

    /** Returns an object that the request processor shares with its broker. */
    private static Object property(Fake broker, String name) throws Exception {
        try {
            return broker.call(BrokerServer.class.getMethod(name), new Object[0]);
        } catch (Exception | Error error) {
            throw error;
        } catch (Throwable error) {
            throw new IllegalStateException(error);
        }
    }

    private static Fake groupConfigs(Node node) {
        return new Fake().on("groupConfig", arguments -> groupConfig(node, (String) arguments[0]));
    }

    /** Returns the group's own configs as the broker applies them, or null if it has none. */
    private static GroupConfig groupConfig(Node node, String group) throws Exception {
        var stored = node.metadata.image().configs().configMapForResource(new ConfigResource(ConfigResource.Type.GROUP, group));
        if (stored.isEmpty()) return null;
        var described = Requests.configs(node, ConfigResource.Type.GROUP, group);
        described.keySet().retainAll(stored.keySet());
        // DescribeConfigs shows the stored numbers, which the coordinator may have limited to the broker's bounds.
        if (Probe.reaches(node)) {
            Probe.ask(node, "group_configs", group).properties()
                .forEach(config -> described.put(config.getKey(), config.getValue().asText()));
        }
        return new GroupConfig(described);
    }

    /** Returns the configs with which a test creates the topic itself. */
    private static Properties offsetsTopicConfigs(Node node) {
        return compacted("producer", node.config.getInt("offsets.topic.segment.bytes"));
    }

    private static Properties transactionTopicConfigs(Node node) {
        Properties configs = compacted("uncompressed", node.config.getInt("transaction.state.log.segment.bytes"));
        configs.put("min.insync.replicas", node.config.getInt("transaction.state.log.min.isr").toString());
        configs.put("unclean.leader.election.enable", "false");
        return configs;
    }

    private static Properties compacted(String compression, int segmentBytes) {
        Properties configs = new Properties();
        configs.put("cleanup.policy", "compact");
        configs.put("compression.type", compression);
        configs.put("segment.bytes", String.valueOf(segmentBytes));
        return configs;
    }

    private static boolean isConsumerProtocolEnabled(Node node) throws Exception {
        return node.config.getList("group.coordinator.rebalance.protocols").contains("consumer")
            && node.metadata.image().features().finalizedVersions().getOrDefault("group.version", (short) 0) > 0;
    }
}
