"""The brokers in this process."""
