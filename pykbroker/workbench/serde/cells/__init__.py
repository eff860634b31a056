"""Reads CSV cells and the members of JSON values as the types of a schema's fields, for all schema formats.

table          matches the header with the fields, and reads rows
members        finds the members of a JSON value that are read like cells
column         reads the cells of one column, by its types
number_reader  chooses the reading of a column's numbers
time_reader    chooses the reading of a column's dates and times
event_time     reads a record's timestamp from a field
context        what those readers share: options and accepted forms
conventions    the decimal mark and the date order: chosen by an option, or shown by other cells
numbers        numbers as spreadsheets write them
times          dates and times as spreadsheets write them
units          plain numbers in date and time fields
words          true, false, null and the months in several languages
"""
