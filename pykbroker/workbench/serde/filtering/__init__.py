"""Selects records by their fields, or by an id.

field_filter  decides whether a record matches a filter
syntax        parses a filter into conditions
literal       the readings of the text after an operator: a number, a time, a UUID
plain         decodes data without a schema quickly
paths         finds the values at a path, and the names near a missing field
comparison    compares a value with a literal in the value's type
notice        what a filter reports to the user
prefilter     rules out records from their bytes for a filter with `= text`
id_matcher    finds an id as the whole value of a key, a header or a field
byte_search   rules out from a batch's bytes that it has a string or an integer
"""
