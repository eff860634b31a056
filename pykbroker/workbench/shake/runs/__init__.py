"""Plans, makes and judges the repeated runs of a test. Shaking and the loss check both use this.

plan        the mishaps to try after a clean run
run         prepares the brokers for one run
operations  watch, inject, settle and report
use         tells whether a test has used a shared broker
service     the user's declaration; without one, inference derives it from the history
table       judges one run; doubt names what the facts cannot tell
steps       the runs that a judge requests, and their time limits
verdict     the findings of one test; tally has them as plain values, for the summaries
target      the option broker=N of a mishap's text
"""
