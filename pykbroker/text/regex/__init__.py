"""Parses clients' regular expressions as Kafka's re2j does, and matches them in linear time.

syntax.py parses a pattern into a tree, and matcher.py compiles the tree into an automaton. characters.py and scripts.py
define the character classes, and properties.py those that only JSON Schema has. google-re2 is not used because it has
no wheels for musl or for macOS before 15.

java.py translates Java's syntax for the `regex` library, which backtracks.
"""
