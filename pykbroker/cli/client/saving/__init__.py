"""The commands that save a topic to a file, and load such a file or a dump."""
