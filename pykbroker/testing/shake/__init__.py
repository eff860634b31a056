"""`pytest --kafka-shake`: pytest's side of shake/. It is loaded only with the option or a `mishap=` marker.

pytest_hooks  runs the tests, decides when each is shaken, and prints the summary
shaken_test   makes the runs of one test
item_run      one run of a test: its phases and its time limit
run_brokers   the brokers of one run
stage         gives each broker that starts to the run in progress, and tells which brokers a test has used
same_ports    gives a new broker the ports of the one that it replaces
elsewhere     notices brokers in other processes
held_reports  keeps the reports of waiting tests if a worker of pytest-xdist dies
outcome       puts the findings in the reports that pytest shows
internals     all that pytest has no public API for
own_clients   finds the clients that may be the test's own
markers       reads shake=, shake_except=, service= and mishap=
progress      the progress on a terminal or in a log
survivors     finds the threads that outlive a run
termination   reports the findings before SIGTERM ends pytest
"""
