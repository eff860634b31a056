"""Diagnoses common client and broker problems, for `pykbroker why` and the `why:` log lines.

Sampled requests and other events are written to a journal (pykbroker.events). Once a second, why_loop passes it to the
rules and lets them check the broker's state (a "sweep"). The rules return findings. Repeated findings about one subject
form an episode, which is reported once. To add a rule, add a file to rules/.

rule, rules/     the base class of rules; one file for each problem
requests, view   the sampled requests and the broker state that rules read
container        the listeners that no client outside the container can reach
recent           a bounded dict for the state of a rule
sampling         chooses which requests are written to the journal
diagnosis        finds and runs the rules
episodes, event  merges findings into episodes; the public form of an episode
merging          merges the equal events of several brokers
replication      describes replicas that are out of sync or absent, and wrong inter-broker addresses
bugs_loop        collects the exceptions that are logged
clients/         the account of recent clients; closed_connections keeps their histories
why_loop         the background task, which also writes the log lines

Shared by several rules: positions and fetch_positions (fetch offsets, and the consumer's group), fetch_outcomes (what a
consumer got), batches and sender (what a producer sent), error_rows (the errors in a response), refusal_rule (rejected
connections), topic_typos (misspelt topic names), quorum_texts (missing controllers), resets (commands that move an
offset). In a cluster, remote/ queries other brokers, such as for the group of a consumer (starts).
"""
