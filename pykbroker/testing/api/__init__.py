"""The methods of KafkaBroker, one subject a file. Each calls an operation through the link."""
