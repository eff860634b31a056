"""The account of what recent clients have done, for `pykbroker why`, a failed test's report and the page.

It states facts and gives no verdict, because the same requests are a mistake in one program and intended in another.
The handlers record the facts in each connection's history (pykbroker.events.history).

samples     adds the lookups, other requests and errors that sampled requests show
summary     turns one broker's histories into plain values
reads       counts the records that a consumer was sent
rebalances  finds the rebalances that wait for a member
identity    decides whose connection it is, also for the rules and the page
namesakes   passes one broker's histories to identity, for the rules
origins     finds out why a consumer started at its offset
combining   turns the connections of a client into its entry
throttles   finds the clients that a quota makes wait
model       the plain values, of a connection and of a client
text        the words for one client
layout      the lines of a terminal
"""
