"""pykbroker clone: writes a project from any Kafka, and only reads from it.

command   the steps, and the files that they replace
checking  starts the draft in memory, and removes what would stop a start
retrying  repeats requests for the topics or partitions that have failed
release   finds the release from the request versions
cluster   reads the topics and configs
configs   decides which configs the clone gets
records   reads the last records of each partition
topics    declares the topics, and writes their records files
registry  reads the registry, and limits the time that failing requests take
schemas   copies the subjects
notes     lists how the clone differs from its source
"""
