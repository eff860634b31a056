"""Tracks which clients write to and read from which topics, by sampling the brokers.

sampling  Flow, the part of a Cluster that takes the samples
scan      runs in a broker, and finds the changes since the last sample
picture   combines the samples of all brokers. No I/O
topic     a topic's offsets and rate
group     a group's lag and health
series    a time series
steps     runs long work in short steps, and measures its CPU time
now       GET /api/flow
"""
