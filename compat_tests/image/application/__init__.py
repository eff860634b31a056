"""An application in Compose, for the tests and the benchmark of its restarts."""
