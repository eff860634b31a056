"""The endpoints for groups of all types, based on the samples of ../flow.

listing   GET /api/groups
detail    one group: members, offsets, lag over time
changing  sets offsets and deletes groups, using Kafka requests
matching  the preview of deleting groups
"""
