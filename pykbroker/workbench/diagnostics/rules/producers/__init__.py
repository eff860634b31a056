"""Rules about produced records that are rejected, slow or unreadable."""
