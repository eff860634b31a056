"""The rules for loading a saved topic or a dump. The command, the kit, the page, a project and `clone` share them.

options   the user's choices, and the released differences between the front ends
limits    measures records, and finds the configs with which a new topic accepts them
keys      detects keys that a load would split between partitions
load      gives each record its partition, schema ids and timestamp, and reports what may surprise the user

serde/ reads the files, and registry/transfer/ registers their schemas. The front ends create the topic and write.
"""
