"""pykbroker: a Kafka-compatible broker on one Trio event loop.

The packages form three parts:

base       clock errors events ids isolation protocol record system text verify
broker     channel config controller controller_link coordinator dispatch handlers log metadata network node
           observability pending quota raft replica request security services share telemetry
workbench  admin capture cli client demo diagnostics discovery image kit_server loading project registry schemas
           serde shake state supervisor testing web

The base imports only itself. The broker does what Apache Kafka does, and imports the base. The workbench may import
both. In the broker, only node/ imports the workbench, to attach it. README.md in this directory maps the packages.
"""

__version__ = "0.11.0"
