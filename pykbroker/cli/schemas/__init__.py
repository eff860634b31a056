"""The schema handling of the commands. All modules except `location` work with any schema registry.

location      finds the registry and its credentials
rest          a blocking client of Confluent's REST API
sources       parsed schemas from that API, or from the topic _schemas
saved         the registry of pykbroker save and load
checking      checks whether the registry would accept schema files
command       pykbroker schemas
encoding      pykbroker produce --schema
spool         keeps the records that it has encoded while checking a file
decoding      pykbroker consume --decode and --where
"""
