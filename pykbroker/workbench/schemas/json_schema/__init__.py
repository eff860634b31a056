"""JSON Schema, drafts 4, 6, 7, 2019-09 and 2020-12.

The validator is our own, because `jsonschema` makes a large `produce` 2.5 times slower, rejects 19.99 as a multiple of
0.01, and has no limit on the work for a pattern or for shared references.

schema     JsonSchema, which joins the parts
document   one schema's JSON: its canonical text, its draft, and the targets that a `$ref` can name
nodes      checks the keywords, and links the subschemas of several documents into a graph
values     JSON values: exact numbers, equality, and conversion from Python's types
patterns   searches for regular expressions with bounded work
work       the budget of one job, and recursion without Python's stack
keywords   prepares the checks of the keywords without subschemas
validate   checks a value against a schema
columns    describes the properties as the columns of a table
example    makes an example value
shapes     a subschema as Confluent's comparison sees it
compare    Confluent's compatibility rules
limits     those of the rules that are for keywords without subschemas
reasons    the sentences for each incompatibility
hazards    changes that are compatible but change the meaning of data
client     finds a `$ref` that confluent-kafka for Python does not resolve

Values are not validated by a library, because the libraries do not limit the work that a schema can cause. Each level
of an anyOf whose alternatives share a `$ref` doubles the time that jsonschema and jsonschema-rs need to explain a
failure. jsonschema-rs also gives `.` and whitespace in patterns other meanings, and rejects unpaired surrogates.
"""
