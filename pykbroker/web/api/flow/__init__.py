"""Who writes into which topics and who reads them, from samples of the brokers.

sampling     Flow, the part of a Site that takes the samples
scan         inside a broker: what has changed since the last sample
picture      the samples of all brokers put together, without I/O; of topic and group
series       a figure over time
steps        long work in short steps, and what it costs
now          GET /api/flow
"""
