"""Rules about groups whose members leave, are idle or keep rebalancing."""
