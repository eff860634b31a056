"""What the broker tells people and machines about itself: log lines, counters, stalls of the loop.

log_setup   human and JSON lines, one per event; no payloads, no secrets
metrics     counters of connections; those of topics are in replica/topic_stats.py
repeats     the same reason of the same client, told once
slow        reports of what held the loop for too long
May import layers 0–3. Kafka: kafka.metrics, org.apache.kafka.server.metrics.
"""
