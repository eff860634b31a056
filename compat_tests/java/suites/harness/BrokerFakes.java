package harness;

import java.util.Properties;

/** Supplies the state of a broker's coordinators and of its registration. */
final class BrokerFakes {
    static void addTo(Fake fake, Node node) {
        fake.get("groupCoordinator", () -> new Fake().get("groupMetadataTopicConfigs", BrokerFakes::compacted))
            .get("transactionCoordinator", () -> new Fake().get("transactionTopicConfigs", BrokerFakes::compacted))
            .get("lifecycleManager", () -> new Fake()
                .get("brokerEpoch", () -> node.metadata.image().cluster().broker(node.id).epoch()))
            .get("dataPlaneRequestProcessor", () -> new Fake()
                .get("isConsumerGroupProtocolEnabled", () -> isConsumerProtocolEnabled(node)));
    }

    private static Properties compacted() {
        Properties configs = new Properties();
        configs.put("cleanup.policy", "compact");
        return configs;
    }

    private static boolean isConsumerProtocolEnabled(Node node) throws Exception {
        return node.config.getList("group.coordinator.rebalance.protocols").contains("consumer")
            && node.metadata.image().features().finalizedVersions().getOrDefault("group.version", (short) 0) > 0;
    }
}
