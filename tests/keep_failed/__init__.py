"""`pytest --kafka-keep-failed` and `pykbroker run --keep-failed`."""
