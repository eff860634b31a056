"""Finds the least ACLs that the clients need, from the checks that the handlers have made.

recording   installs the access logs in the brokers and the controller
least       reduces the logs to ACLs, and formats them as a table and as kafka-acls commands
operations  the operation `acls_needed`
"""
