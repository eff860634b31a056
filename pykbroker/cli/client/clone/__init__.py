"""pykbroker clone: writes a project from any Kafka, and only reads from it.

command   the steps, and the files that they replace
release   finds the release from the request versions
cluster   reads the topics and configs
configs   decides which configs the clone gets
records   reads the last records of each partition
topics    declares the topics, and writes their records files
schemas   copies the subjects
notes     lists how the clone differs from its source
"""
