"""Copies of requests and answers for people who watch them: the page's view Wire, and `pykbroker watch -v`.

watchers  offers each request to those who watch
exchange  one request and its answer, as bytes
abridged  frames without the bulk of their records
"""
