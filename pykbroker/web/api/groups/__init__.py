"""Groups of all kinds, from the samples of ../flow.

listing   GET /api/groups
detail    one group: members, offsets, lag over time
changing  sets offsets and deletes groups, by Kafka's own requests
"""
