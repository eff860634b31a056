"""Dead letter queues of share groups (KIP-1191): topics with an entry for each record that could not be processed.

letters              builds the dead letter records and their batches
copies               reads the original records, if the group wants them copied
queue_topics         finds and validates a group's queue topic
dead_letter_queue    pending dead letters: batching, retries, topic creation
dead_letter_loop     performs the appends and topic creations

Imported with the first dead letter. Kafka: org.apache.kafka.server.share.dlq.
"""
