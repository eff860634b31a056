"""Read-only inspection of a data directory, for `pykbroker dump-log` and `pykbroker check-dir`.

These parsers are stricter than the broker's. They report each problem with its byte position, then continue.
Only indexes and other small files are loaded whole, so memory does not grow with the data.

directory_check, partition_check, segment_check  check one level each, and call the next
index_check, epoch_check, producer_check         compare indexes, epochs and snapshots with the batches
index_lag                                        finds out whether a broker may have index entries left to write
checkpoint_check, record_check                   check the offset checkpoints, and that records can be decoded
dump_batches, dump_files, output_line            produce the output of dump-log
batches, index_files, snapshot_file, text_files  parse one kind of file each
decoding                                         decodes the records of internal topics
copy_content                                     reads a saved copy, and compares it with its log
report                                           the findings, and whether the next start repairs them
kinds, lock, cluster_facts                       file types, the directory lock, facts from the metadata log

Kafka's counterparts: DumpLogSegments and the sanity checks of LogSegment, OffsetIndex, TimeIndex, TransactionIndex.
"""
