"""The methods of KafkaBroker, one file per subject. Each method calls an operation through the link."""
