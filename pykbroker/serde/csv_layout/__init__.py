"""Finds the layout of a CSV file.

header  finds the header below titles and comments
guess   guesses the delimiter, and reports guesses that may be wrong
"""

from pykbroker.serde.csv_layout.guess import Layout, guess_layout, layout_advice, no_header_advice, title_advice

__all__ = ["Layout", "guess_layout", "layout_advice", "no_header_advice", "title_advice"]
