"""The diagnostic rules, one problem per file. Every Rule subclass in this package is found and run automatically.

A fetch names no group, so the rules match it to a member by client.id, host and user. If another broker coordinates the
group, they miss a consumer that uses assign() or the streams protocol, and may miss one under load or if the brokers'
clocks differ. With ACLs, the brokers' own user needs READ on __consumer_offsets and DESCRIBE on the topics.
"""
