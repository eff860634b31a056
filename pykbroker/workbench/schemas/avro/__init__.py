"""Avro: schemas as Confluent's registry reads and prints them, and the binary encoding.

The codec is our own, because fastavro decodes some invalid bytes without an error, such as a negative index.

schema         AvroSchema, the entry point
model          the types of a parsed schema
source         schema text to JSON values, within the limits
parser         JSON values to types: names, references and validation
defaults       checks the defaults of fields
printer        types to canonical or normalized text
resolution     pairs the types of a reader and a writer, and finds the pairs that do not fit
compatibility  describes the pairs that do not fit, and the changes that alter the meaning of data

encoder        values to bytes: records, arrays, maps and unions
scalars        values to bytes: all other types
branches       orders the branches of a union for a value
logical        decimals, dates, times and UUIDs
decoder        bytes to Python's values
json_decoder   bytes to the JSON forms of values
typed_decoder  bytes to the typed values that filters compare
container      reads object container files
single_object  the header of the single-object encoding, with the fingerprint of a schema
readings       compares how two schemas read the same bytes
columns        describes the fields as the columns of a table
example        makes an example value
paths          the path of a field in an error
"""
