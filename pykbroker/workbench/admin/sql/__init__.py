"""SQL over topics for the kit, the HTTP API and the page. A child process runs DuckDB, and the brokers read for it.

query    the operations, and the functions that the page calls
topics   responds to the child's requests for records, types and schemas
process  starts the child, applies the limits of time and memory, and cleans up
child    the child's program
"""
