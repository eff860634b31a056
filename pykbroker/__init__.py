"""pykbroker: a Kafka-compatible broker on one Trio event loop. README.md in this directory maps the packages."""

__version__ = "0.9.0"
