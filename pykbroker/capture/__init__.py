"""The rules for showing what the broker has captured from clients and settings. Every output uses them.

redaction  which values are secrets, and what is shown in their place
escaping   characters that a terminal would interpret
"""
