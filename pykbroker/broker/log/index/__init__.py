"""The indexes of one segment.

offset_index       .index: offset → position in the .log file                 (OffsetIndex)
time_index         .timeindex: timestamp → offset                             (TimeIndex)
sparse_index       the base class of both, with an entry every few kilobytes  (AbstractIndex)
transaction_index  .txnindex: aborted transactions                            (TransactionIndex)
"""
