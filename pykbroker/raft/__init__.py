"""The metadata log (__cluster_metadata-0), its epochs and its snapshots.

opening             opens the log, and formats a new directory                   (KafkaMetadataLog.createLog)
metadata_log        atomic batches of metadata records, on top of log/
quorum_state        the quorum-state file                                        (FileQuorumStateStore)
single_voter        becomes the leader of a single-voter quorum                  (KafkaRaftClient)
leader_state        progress of observers, and fetches that wait for a commit    (LeaderState)
metadata_fetch, snapshot_fetch  serve Fetch and FetchSnapshot                    (KafkaRaftClient)
voter_report        the status that pykbroker's voters exchange instead of votes
other_voters        validates requests that only other voters would send
observer            state machine that follows a remote quorum without voting
observer_log        the observer's copy of the log
observer_loop       the observer's network I/O
metadata_loader     publishes committed batches as metadata images               (MetadataLoader)
snapshot_generator  decides when an observer writes a snapshot                   (SnapshotGenerator)
image_snapshot      writes an image as a snapshot, in a thread                   (SnapshotGenerator)
snapshot            *.checkpoint files                                           (FileRawSnapshotWriter)
control             control batches of the metadata log
dynamic_voters      parses the initial voters of a dynamic quorum                (DynamicVoters, VoterSet)
formatting          formats directories like kafka-storage format                (Formatter)
inspection/         checks and dumps data directories

May import layers 0–2 and pending. Kafka: org.apache.kafka.raft, org.apache.kafka.snapshot; KIP-595, KIP-630, KIP-853.
"""
