"""A read-only model of one broker, shared by the kit, the page, the commands and the rules.

model   Topic, Partition, Offsets, Group and Member. The commands fill the same types from Kafka's responses
lag     the definition of lag, and kafka_exporter's for /metrics
topics  reads topics and offsets from a broker
groups  reads groups of every type from a broker's coordinator

admin/topics.py and admin/groups.py combine what the brokers of a cluster return.
"""
