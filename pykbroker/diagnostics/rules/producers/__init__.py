"""Why records are refused, slow or unreadable."""
