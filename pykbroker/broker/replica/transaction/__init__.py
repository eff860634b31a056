"""Transactions on partition leaders: verification, transactional batches and markers. KIP-98, 890, 1228."""
