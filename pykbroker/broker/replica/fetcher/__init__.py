"""Replica fetchers, which copy the partitions that this broker follows from their leaders (AbstractFetcherManager)."""
