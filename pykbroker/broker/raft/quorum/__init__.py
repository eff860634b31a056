"""The members of the metadata quorum: their elections, and how they follow the leader.

quorum_state        the quorum-state file                                        (FileQuorumStateStore)
single_voter        becomes the leader of a single-voter quorum                  (KafkaRaftClient)
other_quorum        explains how to continue the log of a former controller, such as the ZooKeeper stand-in
leader_state        progress of replicas, the high watermark, waiting fetches    (LeaderState)
voter               state machine of elections, which has an observer             (KafkaRaftClient, QuorumState)
ballot              counts the votes of one round                                (EpochElection)
outbox              a voter's requests in flight, and its pauses                 (RequestManager)
voter_loop          the voter's network I/O
quorum_messages, quorum_requests  build a voter's requests, and serve those of other voters
voter_changes       the leader adds, removes and updates voters                  (AddVoterHandler and its siblings)
membership          a follower asks to be added or updated (auto-join)
voter_set           the voters, static or from the log                           (VoterSet)
quorum_view         the quorum's health, for diagnostics
observer            state machine that follows a remote quorum without voting
origin              checks that a leader's log continues the committed metadata
id_search           looks for the ids of this node's snapshot in the leader's metadata
observer_loop       the observer's network I/O
dynamic_voters      parses the initial voters of a dynamic quorum                (DynamicVoters)
"""
