"""What the broker sees of a run, with or without a mishap.

history   what the clients have written, received and committed; recorder fills it from their requests
settling  the wait until the clients have reacted
findings  the sentences on what happened to the records
"""
