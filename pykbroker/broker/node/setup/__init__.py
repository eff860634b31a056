"""The settings with which a node's data directories were last used.

last_start  the file with those settings
retention   the stored retention that a start continues with

checks/ rejects a start, and reads only Kafka's own files for that. The file of the last start may be outdated, because
Kafka or a kit may have run since, so it never stops a start.
"""
