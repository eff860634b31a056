"""Damage in the metadata log. Kafka's recovery truncates the log at any invalid batch, even a committed one.

flaws     walks through the segments, and lists every place where they are not a sequence of sound batches
covered   finds the part below the newest snapshot, which a start does not read
survey    tells the loss of committed records from the torn tail of a crash, without changing a file
repair    sets a damaged log aside and cuts it, or rejects the start if no other node can heal it
lost_end  keeps a voter out of elections until it has fetched again what it has lost
"""
