"""What is started together: a broker, a controller, or both in one process. Kafka: KafkaRaftServer.

broker.py and controller_node.py are the two kinds; shared_server.py is what the roles of one node share,
metadata_source.py where a broker hears of the cluster: of controller_server.py in this process, or of other nodes by
observer_server.py. unsynced_files.py is the file system of a node in a test, and advanceable_clock.py its clock.
"""
