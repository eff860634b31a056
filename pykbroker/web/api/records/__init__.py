"""A topic's records: found, shown, saved and produced.

sieve      the wanted records out of a piece of a log; sans-I/O
walk       goes through one partition, forwards or backwards
search     one bounded step through all partitions, on all brokers
avro       Avro as JSON, within bounds
registry   the schemas in the topic _schemas
finding    the endpoints that read
producing  the endpoints that write
"""
