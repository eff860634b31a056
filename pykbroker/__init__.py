"""pykbroker: a broker that speaks Apache Kafka's protocol, on one Trio event loop. The map is README.md beside this."""

__version__ = "0.3.0"
