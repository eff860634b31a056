"""Metrics that clients push to the broker (KIP-714).

client_metrics_manager  subscriptions, and validation of pushes                    (ClientMetricsManager)
otlp                    decodes the pushed payload                                 (MetricsData of OpenTelemetry)
client_metrics          stores and logs the latest values of each client instance

Sans-I/O. Imported only when a client first requests its subscription.
"""
