"""tools/image, run without Docker on a root of its own."""
