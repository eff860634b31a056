"""Parsers for the decompressed records of a v2 batch, each optimized for one use.

walk           the fast parser for validation, which an install compiles if it can
scan           the fallback for walk, which reproduces Kafka's errors exactly
keys           extracts only the keys, for the cleaner's offset map
spans          finds each record's byte range for copying; also the fallback for keys
plain_batch    fast-path validation of the most common kind of batch
message_set    converts what an old producer sends to a v2 batch, before validation
batch_headers  reads the headers of the batches in a segment file
soundness      defines a sound stored batch, for recovery, followers and all checks
stored         verifies stored batches for the broker's own readers
"""
