"""pykbroker: a Kafka-compatible broker on one Trio event loop.

broker/ does what Apache Kafka does, and workbench/ has the tools around it. cli/, image/ and testing/ are the entry
points. The other modules are the base, which imports only itself. README.md in this directory maps the packages.
"""

__version__ = "0.12.0"
