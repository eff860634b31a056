"""A log's state of idempotent and transactional producers.

state            all producers of a log, and its open transactions        (ProducerStateManager)
entry            one producer: its epoch, last batches, open transaction  (ProducerStateEntry)
snapshot         the .snapshot files
rebuild          rebuilds the state by replaying batches
earlier_batches  recovers the recent batches that snapshots omit, after a crash
"""
