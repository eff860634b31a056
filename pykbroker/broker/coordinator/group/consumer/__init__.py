"""Consumer groups (KIP-848): the broker assigns partitions, and members report the ones they own in heartbeats.

heartbeat.py handles the requests, classic_members.py the members that use the classic protocol, and migration.py online
upgrades and downgrades. Kafka: ConsumerGroup, CurrentAssignmentBuilder.
"""
