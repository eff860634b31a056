"""The endpoints for groups of all types, based on the samples of ../flow.

listing   GET /api/groups
detail    one group: members, offsets, lag over time
progress  the records that a group reads next, which differ from its offsets in a share group
changing  sets offsets and deletes groups, using Kafka requests
"""
