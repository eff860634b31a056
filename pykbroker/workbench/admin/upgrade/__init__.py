"""Finds what would stop an upgrade to Kafka 4, for `pytest --kafka-versions` and `pykbroker run --kafka-versions`.

observation  reads from a kit what its clients have used
summary      parses the list of versions, and formats the results
"""
