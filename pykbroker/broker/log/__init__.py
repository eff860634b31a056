"""Partition logs on disk, in exactly Kafka's file formats.

unified_log        a partition's log: appends, reads, offsets, truncation  (UnifiedLog, LocalLog)
append_info        the result of an append                                 (LogAppendInfo)
segment            a .log file and its indexes                             (LogSegment)
tail_positions     cached file positions of the latest batches
log_config         the topic configs that a log uses
validator          validates produced batches                              (LogValidator)
follower_append    appends replicated batches unchanged                    (appendAsFollower)
leader_epochs      the start offset of each leader epoch                   (LeaderEpochFileCache)
time_search        finds offsets by timestamp
retention          selects the segments to delete
flushing           the files of a flush and their order; flush_loop runs it in a thread
slow_disk          writes large batches in a thread while the disk is slow
page_cache         the exception for a read that would block on the disk
recovery           opens a log, and repairs it after a crash               (LogLoader)
replay             recovery's scan of one segment                          (LogSegment.recover)
resume_point       lets that scan skip the flushed part
lost_records       tells holes from gaps, and saves what recovery cuts
closed_logs        state saved at a clean shutdown, for a faster startup
log_manager        all logs in all log directories                         (LogManager)
housekeeping_loop  periodic flushes, retention and checkpoints
file_watch_loop    notices that another program has deleted, replaced or cut live files
files              the file system calls, which tests replace to inject faults
descriptors        handles running out of file descriptors
held_files         waits for files that another program locks, on Windows
index/             a segment's offset, time and transaction indexes
records/           parsers for the records of a batch
producer/          the state of idempotent and transactional producers     (ProducerStateManager)
cleaner/           compaction                                              (LogCleaner)
directory/         a log directory's other files: checkpoints, locks, leftovers
inspection/        read-only checks and dumps of these files               (DumpLogSegments)

Synchronous except for `*_loop.py`. May import layers 0 and 1. Kafka: org.apache.kafka.storage.internals.log.
"""
