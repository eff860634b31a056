"""Logging, counters, and reports of event loop stalls.

line_writer  non-blocking writes to stdout and stderr
log_setup    text and JSON log formats, one line per event, without payloads or secrets
metrics      connection counters; the topic counters are in replica/topic_stats.py
repeats      rate-limits repeated log lines about the same client
slow         reports what blocked the event loop for too long
time_jumps   reports machine sleep, process suspension and clock changes

May import layers 0–3. Kafka: kafka.metrics, org.apache.kafka.server.metrics.
"""
