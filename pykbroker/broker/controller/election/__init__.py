"""Elections of partition leaders.

leader_election      leader, ISR and ELR after a change                        (PartitionChangeBuilder, KIP-966)
election_rules       the topic settings that govern leader elections
elections            elections requested by an operator                        (KIP-460)
periodic_elections   automatic periodic elections                              (PeriodicTaskControlManager)
longest_log/         elections that first compare the replicas' logs, after a crash of all replicas
"""
