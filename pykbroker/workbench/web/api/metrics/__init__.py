"""GET /metrics, with the metric names of Prometheus' JMX exporter and of kafka_exporter.

table        metrics that share labels, and their encoding for broker calls
exposition   Prometheus' text format
of_broker    a broker's traffic, requests, connections, groups and process
of_replicas  a broker's partitions and logs
of_quorum    the controller quorum, as a broker sees it
of_cluster   metrics from the metadata, reported once for all brokers
of_groups    offsets, lag and members
scrape       the endpoint

The connection count has Strimzi's name. Traffic series without the label `topic` are the totals. A voter counts as
unreachable after 3 s. activecontrollercount is 1 on the active controller's node, and 0 on other combined nodes.
"""
