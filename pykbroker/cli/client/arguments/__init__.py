"""The arguments of the commands that work with any Kafka. These modules must be quick to import."""
