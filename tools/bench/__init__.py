"""Benchmarks that run the same load against pykbroker and Apache Kafka, alternating, and print the ratio.

suites      the default suites and their targets; small, single, groups and neighbours hold some of them
records     CPU time per small record, with headers and each codec; events generates the batches
single_kinds  one record per request, from each kind of producer and with three brokers
crowd       a parallel test suite on an overloaded machine
stack       consumers that wait on many partitions, also with three brokers, and Java's producer
large_fetches  the suite `fetches`: 1 MB fetches from a warm broker
restarts    startup, recovery and memory with many partitions
partitions  a clean restart with 10,000 partitions
cluster     three brokers: replication, failover and rolling restarts
failover    three combined nodes lose the node of the active controller
kit         the test kit: start, close, leaks, a broker per test
whole_tests  the suite `tests`: a small test with each client, on the kit, Kafka, kfake and librdkafka's mock
page        the cost of an open dashboard to a saturated broker
flood       a client's latency during another client's large requests
commands    CPU time of the commands, the kit and the page, compared with kcat and short scripts
trace       CPU time of a trace, compared with kcat and grep
sql         CPU time and memory of a query, compared with short scripts, kcat with jq, and DuckDB
java_tools  the suite `java-tools`: the client commands compared with Kafka's tools
dumps       time and peak memory of `load` and of a project's start, with dumps of 20 and 200 MB
codecs      produce with and without a schema, and Avro decoding compared with fastavro
loads       load generators: raw sockets for the broker's CPU, confluent-kafka for throughput
consumers   real consumers that start together
raw_client  a load generator in C for single and single_kinds, compiled on demand
members     lightweight group members
wire        pre-encoded requests, and the few response fields that are checked
floor       a minimal Python server, as a lower bound
processes   starts and stops either broker and reads its CPU time and memory; clusters does so for three
usage       reads the CPU time and the peak memory of a command
builds      installs the plain and the compiled builds for --builds
report      the results table
"""
