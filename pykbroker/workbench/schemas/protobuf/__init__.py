"""Protobuf schemas and values.

The codec is our own, because the `protobuf` package loses unknown fields in its JSON form, and because users pin its
version for their generated code.

schema             ProtobufSchema, the entry point
tree               the declarations of one file
tokens, parser     text -> tree
descriptor_reader  FileDescriptorProto -> tree
linker             resolves the names in a tree
checks             rejects what Protobuf's runtimes reject
printer            tree -> canonical or normalized text
descriptor_writer  tree -> FileDescriptorProto
literals           strings and numbers in a schema's text
options            options <-> their bytes in a descriptor
well_known         the files that need no registration; well_known_texts has their declarations
compatibility      Confluent's rules
hazards            compatible changes that lose or distort data
wire               the binary encoding
catalog            message indexes, and the declarations that a value can use
encoder, decoder   values <-> bytes
typed_decoder      bytes -> the typed values that filters compare
length_prefix      recognizes messages that follow their length
scalars            scalar values and their JSON forms
columns            describes the fields as the columns of a table
example            makes an example value
special_types      Timestamp, Struct and the other messages that have a form of their own
"""
