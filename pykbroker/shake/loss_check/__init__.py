"""The loss check: `pytest --kafka-loss-check` and `pykbroker run --loss-check`. It uses the runners of shaking.

plan       the topics to check after a clean run
rejection  rejects the writes to one topic; ending decides when that run is over
proof      decides from the requests of that run whether input was lost
judge      makes one run for each topic; report has the summary and the exit code
"""

NAME = "loss-check"  # in the text that replays a run
