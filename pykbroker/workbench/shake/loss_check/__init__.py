"""The loss check: `pytest --kafka-loss-check` and `pykbroker run --loss-check`. It uses the runners of shaking.

plan         the topics to check after a clean run
outage       the state machine of one run; ending has its time limits
rejection    applies it to the broker's writes to one topic; pace hands out the input
proof        decides from the requests of that run whether input was lost
keeping      decides whether a run without a proven loss is "held" or "not proven"
restart      decides where a service that has not committed would begin again
judge        makes the runs for each topic; report has the summary and the exit code
declaration  proposes the table [service] if the project has none
"""

NAME = "loss-check"  # in the text that replays a run
NEEDS_ALL_INPUT = "needs-all-input"  # a fact of a run whose service may have waited for the input that was held back
NEEDS_BATCH = "needs-batch"  # a fact of a run whose service has diverted a record. A run with a batch decides.
# These facts are followed by a value.
NEXT_RUN = "next-run="  # the options of the run whose outage ends
SLOWER_RUN = "slower-run="  # the text of a run that replaces one whose input has come too early for the service
HELD_TOPIC, UNPROVEN_TOPIC = "held=", "unproven="  # a glob for the checked topic
