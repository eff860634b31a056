"""A read-only model of a broker."""
