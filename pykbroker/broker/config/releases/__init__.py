"""The configs of earlier Kafka releases. A broker without a release imports this package only when it needs it.

definitions builds one release's configs from the table in protocol_specs/config/releases.spec.
removed recognizes and reports the configs and values that only earlier releases accept.
tolerance reports what an earlier release rejects and pykbroker accepts.
"""
