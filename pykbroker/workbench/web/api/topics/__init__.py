"""The endpoints for topics.

listing     lists topics
describing  describes one topic
changing    creates, alters, empties and deletes topics
subjects    a topic's subjects, and the schemas for a new record
"""
