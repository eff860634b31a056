"""Observes a run from the broker's side, with or without a mishap.

history     what the clients have written, received and committed; recorder and membership fill it from their requests
readers     which group a fetching connection belongs to
settling    the wait until the clients have reacted
evidence    the history together with the stored records and offsets, which inspection reads
baseline    what the clean run has done, for comparison
findings    the sentences on what happened to the records
damage      the checks without assertions under a mishap; clean_run has those of a run without one
early_commits  the check of both kinds of run for a commit that precedes its output
facts       what the table needs to know about a run
"""
