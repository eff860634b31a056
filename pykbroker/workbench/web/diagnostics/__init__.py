"""Serves the diagnoses of diagnostics/ over HTTP. Until a client connects, only private_port is loaded.

private_port  the loopback port that every pykbroker opens for `pykbroker why` and `pykbroker watch`
private_site  the routes of the private port
project_routes  those for `pykbroker status` and `pykbroker apply`
routes        /api/events, its stream and /api/why
report        builds the response of /api/why
cluster_state missing controllers and brokers, and partitions without a leader
missing_files partitions whose files have been deleted while the broker runs
notes         remarks on healthy groups, which are not problems
obstacles     the notes on injected faults, and on lagging groups and replicas
status        describes a group, topic or client from the reports of all brokers
topic_sample  the formats and keys of a topic's newest records
tail          the requests of one broker, for one watcher
"""
