"""The client commands. They are built on pykbroker.workbench.client and work with any Kafka.

arguments/, values          argument parsing; nothing else is imported until it is done
run                         runs a command and returns its exit code
signals                     SIGTERM and SIGHUP stop a command as Ctrl-C does
client_config, config_file  bootstrap servers, TLS and SASL; the formats of --config
config_scopes               the prefixes of Spring, Quarkus, Micronaut and Connect in --config
connection                  creates the client and formats its errors
waiting, outage             report a long wait, and find the nodes that are down
topic_facts, group_facts    fill the types of state/model.py from Kafka's responses
group_progress              finds the records that a share group has finished
topic_changes               creates, alters, purges and deletes topics
changing/                   --match, topics delete and purge; shifts and deletes a group's offsets
records_end                 finds where the records of a partition end, for the lag
topics, groups, produce, consume, saving/   the commands
clone/                      writes a project from a cluster
removal/                    cluster remove
records/                    the bounds of -o, --until and --peek; --repeat and --rate; trace, and its id_reader
reader, writer              consume and produce records
destination, schema_source  the topic that produce and load write a file to, and its encoders
source, template, screen    input files; the format of consume -f; tables and prompts

Their work with schemas is in cli/schemas/.
"""
