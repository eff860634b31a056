"""Why members leave, idle or keep rebalancing."""
