"""Log compaction: keeps the latest record of each key. (LogCleaner)

manager               chooses the next log and offset range to clean           (LogCleanerManager, LogToClean)
state                 a log's first dirty offset, and whether its cleaning is still valid
cleaning              the steps of one cleaning, with the slow ones yielded as jobs
cleaner_loop          runs the cleanings, and their jobs in a thread           (CleanerThread)
segment_groups        groups adjacent segments to be merged
swap                  replaces segments with their cleaned versions
throttler             limits the cleaner's I/O rate
cleaner               builds the offset map, then copies the retained records  (Cleaner)
offset_map            key → its latest offset                                  (SkimpyOffsetMap)
latest_records        offset → whether it is the latest of its key
batch_filter          removes records from a v2 batch                          (MemoryRecords.filterTo)
legacy_filter         removes messages from a set of magic 0 or 1
cleaned_transactions  decides which transactional data and markers to remove   (CleanedTransactionMetadata)
cleaned_segment       writes a cleaned segment

The modules from `throttler` on run in the cleaner's thread and touch only files. The others run on the event loop.
"""
