"""Reads users' data files without changing their content. The commands, the test kit and the HTTP API share it.

options     ReadOptions: the user's choices for a file, and the callback that reports guesses
text        bytes to lines: encodings, line ends, binary files, Markdown fences
csv_cells   lines to rows of cells
csv_layout  guesses the delimiter and the header
csv_file    CSV rows as objects
json_text   parses and writes JSON without changing a digit
json_file   the values of JSON lines or of a JSON document
"""
