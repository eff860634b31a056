"""The rules for writing a file to a topic. The commands, the kit, the page, a project and `clone` share them.

procedure    the order of the steps: look, check everything, and only then register, create, alter and write
content      the steps that differ between rows and a saved topic
destination  what the procedure needs from a cluster
options      the user's choices
limits       measures records, and finds the configs with which a new topic accepts them
expiry       rejects a load whose records retention would soon delete
keys         finds the partitioner that some keys show
target_keys  learns where the topic already has its keys
key_order    merges the records of a key that the file has in several partitions
placement    chooses the partitions, and rejects a load if a key's partition is in doubt
foreign_ids  rejects records that may mean something else with the target's registry
dead_letters guesses the topic and partition that a dead letter came from
load         gives each record its partition, schema ids and timestamp, and reports what may surprise the user

serde/ reads the files, and registry/transfer/ registers their schemas. A project has its own resumable writer.
"""
