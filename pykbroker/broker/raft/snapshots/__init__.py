"""Snapshots of the metadata log (KIP-630).

snapshot_fetch      serves FetchSnapshot                                         (KafkaRaftClient)
snapshot_generator  writes an image as a snapshot, and decides when              (SnapshotGenerator)
snapshot            *.checkpoint files                                           (FileRawSnapshotWriter)
"""
