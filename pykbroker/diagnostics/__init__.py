"""Says in one sentence why something does not work.

Requests (sampling) and other facts (pykbroker.diagnostics.events) go into a journal. Once a second why_loop plays it to the
rules, whose sentences become episodes. A new rule is one new file in rules/.

rule, rules/     what a rule is and says; one file for each state
requests, view   what a rule hears of requests, and what it may read of the broker
words, recent    names and figures in sentences; the bounded memory of a rule
sampling         which requests are noted
wire/            copies of requests for people who watch them; loaded only then
diagnosis        finds and runs the rules
episodes, event  told once, counted, ended; and how people and programs get them
why_loop         the task, and the lines in the log

Shared by several rules: positions and fetch_positions (what a fetch reads, and for which group), batches and sender
(what a producer sent), error_rows (the errors in any answer), refusal_rule (clients that are not let in).
near_names and topic_typos find what a misspelt name means; partitioners has the hashes of client libraries.
In a cluster, coordinators_loop asks other brokers for the group of a consumer whose start (starts) a rule suspects.
"""
