"""A container image that can replace apache/kafka, a Compose example and a systemd unit."""
