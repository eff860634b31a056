"""Makes random records from rules and schemas, for `pykbroker generate`, the kit, the page and a project.

generator    Generator, which all front ends use. It checks the rules, and gives its records to loading/
rules        reads the text of a rule
rule_values  draws the values of a rule, as JSON or for a schema's field
fields       finds the field that a rule names, and reads the rule for its type
topic_keys   finds the keys for `keys:TOPIC`
draws        the parts from which all values are drawn, a column at a time
avro, protobuf, json_schema   the values of the fields that have no rule
"""
