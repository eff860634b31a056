"""The parts of `topics` and `groups` that delete by a glob, purge, and shift or delete offsets.

matching  resolves --match
topics    topics delete and topics purge
moves     plans a reset or a shift
offsets   shifts and deletes a group's offsets
"""
