"""Why a client does not get in."""
