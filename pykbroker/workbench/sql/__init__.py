"""SQL over topics. This package answers for the tables, and DuckDB answers for the query.

model         the source of a query's records, its result and its errors
engine        run_query() and columns_of(), which all front ends call. It is the only way to DuckDB
statement     the tables and the names in a query
table         a topic's columns, as DuckDB's views over a temporary file
lines         keeps a topic's records, and writes that file
parts         decodes a topic's keys or values, with all their schemas
schema_types  the types of Avro, Protobuf and declared types
types         combines the types of a topic's schemas into those of its columns
inference     the types that fit all JSON values
values        the values of a result, as JSON and as text
"""
