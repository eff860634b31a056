"""The broker, which does what Apache Kafka does. Only node/ imports the workbench, to attach it."""
