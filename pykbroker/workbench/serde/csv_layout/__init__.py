"""Finds the layout of a CSV file.

kinds   tells data from column names
header  finds the header below titles and comments
doubts  rejects a file whose header may be another row
guess   chooses the delimiter
footer  rejects a footer or a section's title
"""
