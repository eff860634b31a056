"""SQL over topics for the kit, the HTTP API and the page. A child process runs DuckDB, and the brokers read for it.

operations  the operation of the kit and the HTTP API
query       the functions that it and the page call
topics      responds to the child's requests for records, types and schemas
process     starts the child, applies the limits, and cleans up
child       the child's program
tagged      carries Python's types to and from the Python kit
"""
