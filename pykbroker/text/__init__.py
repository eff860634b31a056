"""Formats text for people, and parses the kinds of text that several packages read.

addresses  formats and splits HOST:PORT
advice     writes the commands in messages, and directs them to the right broker
duration   parses durations such as 1h30m
files      decodes the text files that users save
formulas   keeps spreadsheets from evaluating the cells of a CSV file
globs      matches names against globs
json_text  parses and writes JSON without changing a digit
regex/     parses and matches clients' regular expressions
"""
