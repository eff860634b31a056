"""Rules about consumers that receive no records, or receive records twice."""
