"""Topics: listed (listing), described (describing), created and deleted (changing)."""
