"""A log directory and its files other than segments.

log_dir             meta.properties, the lock, the clean-shutdown file, partition directory names
log_directory       a directory's state while the broker runs
loader              finds and opens the logs at startup                  (LogManager.loadLogs)
two_copies          compares two copies of a partition in different directories
failures            error messages for a directory that cannot be used
set_aside           renames and removes the directories of deleted and stray logs
stored_partitions   finds partition directories that hold records
reused_names        the fsyncs needed before a deleted log's name is reused
checkpoints         the checkpoint file format: version, count, entries  (CheckpointFile)
offset_checkpoints  the files with one offset per log, and lost logs     (OffsetCheckpointFile)
partition_metadata  the topic id of a partition directory                (PartitionMetadataFile)
acknowledged_end    the end of the acknowledged records that are not committed
leftovers           cleans up after an interrupted deletion, cleaning or checkpoint
saved_copies        sets committed data aside before a log loses it
space               detects a disk that is full or filling up
log_copy            copies a live log to another directory               (ReplicaAlterLogDirsThread)
"""
