"""What consumer, share and streams groups have in common (org.apache.kafka.coordinator.group.modern)."""
