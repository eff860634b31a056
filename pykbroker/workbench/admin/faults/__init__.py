"""Faults, and the list of the clients' requests.

A fault has two sides. Its ClusterFault is in the cluster's registry. Its Effect is in each process that runs brokers.

registry    ClusterFault, and the operations that list, lift and wait for faults
effect      Effect, and the broker calls that install and remove it
counters    how often a fault has matched and fired, shared by all processes
match       the options that select requests
names       APIs and errors as people write them
requests    the interceptor in each broker's tap, and the list of requests
exchange    a captured request with its topics and its faults
rules       Rule, an effect on matching requests, and the path of a request through the rules
failing     the rule that returns errors
answering   the rule that returns the test's own response
transport   the rules that delay, throttle and disconnect
operations  fail, delay, hold and the other operations that inject a rule
disks       full_disk and slow_disk
min_isr     below_min_isr
"""
