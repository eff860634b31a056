"""Lets the rules of one broker read facts that other brokers have, through Kafka's protocol.

facts         the queries that a rule can make, and their latest results
queries_loop  sends the requests for the queries, after a sweep
group_log     reads assignments and commits from the records of __consumer_offsets
strangers     finds the group of a consumer whose coordinator is another broker
"""
