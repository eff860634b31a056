"""Handles special config input: file encodings, conventions of container images, config providers and typos.

parse.py imports each module only when it is needed. Most broker starts need none of them.
"""
