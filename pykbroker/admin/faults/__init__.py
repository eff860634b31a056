"""The requests of clients: listed, and broken by rule.

registry    all faults of a kit by id: list, lift, wait
requests    the tap in each broker's dispatcher, and the list of requests
exchange    one request and its answer
rows        which group, topic and partition each row of a message is about
names       APIs and errors as people write them
rules       which requests a fault strikes, and their way through the rules
failing     errors
answering   answers of the test's own making
transport   delays, throttling and broken connections
operations  fail, delay, hold and the others, which make rules
"""
