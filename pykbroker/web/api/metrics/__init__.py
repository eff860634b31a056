"""GET /metrics, by the names that Prometheus' JMX exporter and kafka_exporter give to Kafka's metrics.

table       metrics with the same labels, and how their rows travel from a broker to the port
exposition  Prometheus' text format
of_broker   a broker's traffic, requests, connections, groups and process
of_replicas a broker's partitions and logs
of_cluster  what the metadata say, once for all brokers
of_groups   offsets, lag and members
scrape      the endpoint
"""
