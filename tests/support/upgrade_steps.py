"""What no longer works as in the last release, each with a quotation from its row in the manual's upgrading.md."""

# The keys match the start of lines that the last release's tests/public_surface.txt has, and today's lacks.
REMOVED_NAMES: dict[str, str] = {}

# The keys are a page of the last release's manual, and the start of a block that is not run with today's wheel.
SKIPPED_BLOCKS: dict[tuple[str, str], str] = {}
