"""Reads and writes records inside the brokers, for the test kit, the HTTP API and the page.

scanner   decodes the matching records of a piece of a log, and filters those without a schema by field; sans-I/O
clues     tells from the stored bytes that a text is not in a record's decoded JSON; sans-I/O
reader    reads one partition piece by piece, and knows the outcome of each record's transaction
found     a record as a search returns it
search    one bounded step of a search through all partitions, by timestamp
types     the types that a project declares for its topics' keys and values
decoded   decodes the records of a search with the registry's schemas, and filters them by text and field
trace     follows one id through all topics
read      whole topics in order of arrival: records and the waits for records
sending   encodes batches and sends them to the leaders
write     produce and fill
generating  generate, which writes random records
emptying  deletes all records of one topic
transfer  save, load, copy and clear; saved_schemas moves the schemas of saved records
destination  the topic that the procedure of pykbroker.workbench.loading writes a file to; loading reads its limits
appending    sends many records in order, and auto-creates a topic

schema_uses finds the schema ids for the first part of a download.
remote_log reads a partition through Kafka's protocol. remote_partitions gets offsets from separate nodes.
group_progress finds the records that a group reads next, which differ from its offsets in a share group.
schemas_topic has the broker calls of the schema registry.
"""
