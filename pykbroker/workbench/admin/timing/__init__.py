"""Operations that make timeouts expire without waiting for them. The clock is in node/advanceable_clock.py.

advancing  advance_clock(), which works only for brokers in this process
members    keeps an advance from expiring healthy group members
peers      keeps an advance from causing timeouts between nodes
timeouts   the timeouts of a test's own waits, which run in real time
markers    waits for the markers of ended transactions
eviction   evict()
"""
