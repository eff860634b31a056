"""Streams groups (KIP-1071): members send a topology, and the broker assigns its tasks and creates its topics.

heartbeat.py handles the requests. Kafka: org.apache.kafka.coordinator.group.streams.
"""
