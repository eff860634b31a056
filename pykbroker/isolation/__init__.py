"""Keeps a kit's brokers and the tests that share their process from disturbing each other.

kit        whether the calling code runs in a kit, and loggers that cannot stop a kit
unpatched  file functions that a test's mocks do not replace
"""
