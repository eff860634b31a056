"""Elects the longest log of the latest epoch, where Kafka would elect a replica that may have lost records.

election     decides which elections wait, and who wins them. Sans-I/O
survey       finds the epoch and the offset at which a broker's logs end. Sans-I/O. `cluster remove` uses it too
survey_loop  queries the brokers for the ends of their logs
"""
