"""A schema registry with Confluent's REST API, whose state is the replay of the topic `_schemas`.

service_loop   the running registry, which reads and writes the topic through a store
saved_copies   reads the ids in a saved copy of the topic; the modules below do no I/O
store          the interface to the topic
rest           finds the function for a method and a path; call has its argument and its result
queries        the calls that only read
registration   registers and looks up schemas; compatibility compares them with earlier versions
candidate      the schema of a request, and the versions that match it; format_rules has what depends on its format
deletion       soft and permanent deletion
settings       configs and modes
state          the replayed records with their indexes; parsing parses stored schemas when they are first needed
spellings      the index of a subject's versions by canonical, normalized and whole text
records        the records of `_schemas`, in Confluent's format
content        what an id stands for: a schema with its references; contracts has its metadata and rules
subjects       names of subjects and contexts
errors         Confluent's error codes
transfer/      moves schemas between files and any registry

claims lets the registries of several nodes write one topic.
admin/records/schemas_topic.py is the store of a node, and web/registry/ serves the API.
"""
