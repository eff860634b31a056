"""A read-only model of one broker, shared by the kit, the page, the commands and the rules.

model     Topic, Partition, Offsets, Count, Group and Member. The commands fill the same types from Kafka's responses
counting  the definition of a record count, which leaves out the offsets that hold no record for a consumer
lag       the definition of lag, and kafka_exporter's for /metrics
progress  the records that a share group has finished, and what a move does to them
shift     moves a group's offset by a number of records
previews  whether the facts behind a preview still apply when the user confirms it
deleting  what a glob matches, and the side effects of a purge
replicas  the advice for a new topic with more replicas than brokers
trace     the timeline of one id through all topics, with the groups' commits
topics    reads topics, offsets and record counts from a broker
groups    reads groups of every type from a broker's coordinator

admin/topics.py and admin/groups.py combine what the brokers of a cluster return.
"""
