"""Runs functions inside the brokers behind an HTTP port, whether they are in this process or belong to a console.

probe    the decorator, and Inside: what a probe gets
brokers  asks one broker, any, or all
remote   a probe's way from a console to its broker's private port
"""
