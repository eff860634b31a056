"""The checks of configs that go beyond the type and range of one value.

validate              a node's static config, and a topic's configs
validate_node         a node's roles, listeners and quorum
validate_coordinator  the settings of the coordinators
validate_group        a group's configs
"""
