"""Server-side assignors: pure functions that assign partitions or tasks to members (KIP-848, 932, 1071).

The results equal Kafka's exactly. For that, java_order.py and java_queue.py emulate the order of Java's collections.
"""
