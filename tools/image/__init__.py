"""A container image that stands in for apache/kafka, a compose example and a systemd unit."""
