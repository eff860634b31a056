"""The exit codes of all commands, other than 0."""

BROKEN = 1  # the command failed
MISUSED = 2  # the arguments or the settings are invalid
INTERRUPTED = 130  # Ctrl-C
