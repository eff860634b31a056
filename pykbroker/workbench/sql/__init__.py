"""SQL over topics. This package answers for the tables, and DuckDB answers for the query.

model        what a front end gives and gets, and the sentences of the summary
engine       run_query() and columns_of(), which all front ends call. It is the only way to DuckDB
statement    the tables and the names in a query
parts        decodes a topic's keys or values, with all their schemas
types        the types of columns, and their merging over the versions of a schema
schema_types the types of Avro and Protobuf
spool        writes a topic's rows to the temporary file that DuckDB reads
inference    the types that fit all JSON values
table        a topic's columns as DuckDB's views
values       the values of a result, for Python and as JSON
"""
