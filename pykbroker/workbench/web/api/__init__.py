"""The JSON that the page uses, and the paths for dashboards: one module or package for each subject.

endpoint.py makes routes of their functions. kit_server/openapi.py describes the public ones by their types and
docstrings. The others are private to the page, and change with it.
"""
