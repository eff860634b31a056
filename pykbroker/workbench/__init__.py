"""The tools around the broker, such as the schema registry, the diagnoses, the web page and the kit's operations."""
