"""Encodes and decodes record batches. Does no I/O, and imports only errors, ids and protocol.

Kafka's counterparts: org.apache.kafka.common.record (DefaultRecordBatch, DefaultRecord, MemoryRecordsBuilder,
AbstractLegacyRecordBatch, CompressionType), KIP-98 for the format, KIP-110 for zstd.
"""
