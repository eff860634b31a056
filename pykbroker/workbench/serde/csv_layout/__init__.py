"""Finds the layout of a CSV file from its shape: widths, empty rows and the pattern of a cell. It knows no words.

shape      the width of a row and the pattern of a cell
header     finds the header below titles and comments
doubts     rejects a file whose header may be another row
delimiter  chooses the delimiter, and returns the layout
footer     rejects a footer or a section's title
summary    the names that were taken, and the numbers of skipped rows
"""
