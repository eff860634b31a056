"""One state in which people get stuck a file. Every Rule in these folders is found and run."""
