"""Captures the requests of clients, for the rules of `why`, the page, `pykbroker watch` and the kit's request list.

tap        the one hook in the dispatcher, and its subscribers
exchange   one captured request and its response
abridged   an exchange without the bulk of its records
entries    the groups, topics, partitions and errors in a message of any API

Every output hides secrets by config/redaction.py.
"""
