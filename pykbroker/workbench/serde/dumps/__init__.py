"""Dumps: the JSON in which kcat, rpk, kafkactl, web consoles and `consume --json` print records.

saved_topic.py loads them, and also records that are written by hand.

objects       splits the text into JSON objects, however they are laid out
formats       recognizes the object that each tool prints for a record, and objects that resemble one
envelopes     unpacks that object
long_numbers  finds the numbers that a web console may have changed
decoded       encodes the keys and values that a tool has decoded
avro_json     reads the JSON of the tools' Avro libraries
recognition   tells a dump from other files by its start
reader        chooses a dump's topic, and rejects the dump if its data may be garbled
origin        what a dump says about its source, and what was encoded
ordering      orders the records, in constant memory
handwritten   reads records that are written by hand
"""
