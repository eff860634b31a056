"""Holds more data than fits in memory, in temporary files.

spool    keeps records and other data, so that they can be read again
sorting  sorts entries in spools
"""
