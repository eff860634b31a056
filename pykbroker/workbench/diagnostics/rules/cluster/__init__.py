"""Rules about the controller quorum and leader elections."""
