"""Kafka's config names, types, validators and levels.

Purpose: every config of Kafka 4.4.0 as a typed attribute (BrokerConfig, TopicConfig, GroupConfig), the config sources
(file, --set, the metadata image), and the entries that DescribeConfigs returns.
May import: layers 0 and 1, metadata (the image). No trio.
Kafka: ConfigDef, AbstractKafkaConfig, LogConfig, GroupConfig, DynamicBrokerConfig, ConfigHelper, ConfigAdminManager;
KIP-226, KIP-339, KIP-1161.

definitions, documentation, broker_config and topic_config are generated from protocol_specs/config.
types, values and levels parse strings into typed values.
parse (with properties, known_names and sources/) loads the static config.
validation/, listeners and quorum validate it.
dynamic applies the dynamic configs from the metadata image, and describe reports the source of each value.
releases/ has the configs of earlier Kafka releases.
admin, broker_updates and loggers validate the changes that clients request. deleting finds those that lose records.
stored_min_isr explains a cluster-wide min.insync.replicas that overrides the setting.
"""
