"""The JSON that the page uses, and the paths for dashboards: one module or package for each subject.

endpoint.py makes routes of their functions. kit_server/openapi.py describes them by their types and docstrings.
"""
