"""The operations over HTTP, on the processes of `--brokers 3`."""
