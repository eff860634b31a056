"""Shaking: runs a passing test again under each mishap, for `pytest --kafka-shake` and `pykbroker run --shake`.

mishaps/    what a healthy Kafka cluster may do to any client, one module for each mishap
loss_check/ the check for lost records, which uses the same runners
runs/       what shaking and the loss check share: planning, making and judging a run, and counting the results
program_errors  finds the injected error in the program's exceptions and output
judge       decides which runs are made, and collects their rulings
wording     the lines that explain one finding
report      the summary and the JSON report

testing/shake/ has what is specific to pytest, and cli/run/shake.py what is specific to a command.
admin/shaken_waits.py is the hook through which a shaken run lengthens the kit's waits.
"""
