"""Handles special config input: environment variables, file encodings, conventions of container images,
config providers and typos.

parse.py imports each module except environment only when it is needed. Most broker starts need none of them.
"""
