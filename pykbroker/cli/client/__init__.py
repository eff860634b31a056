"""The commands for daily work. They are clients, built on kafka-python, and work with any Kafka.

arguments, values       what people type; nothing else is loaded until that is parsed
run, library            from the arguments to an exit code; the check of kafka-python's version
signals                 SIGTERM and SIGHUP stop a command as Ctrl-C does
client_config, config_file    which broker and how to log in; the formats of --config
connection              the clients of kafka-python, and their errors as sentences
gaps                    what kafka-python lacks; the only module that uses its private parts
topic_facts, group_facts    fill the types of state/model.py from Kafka's responses
records_end                 where the records of a partition end, for the lag
topics, groups, produce, consume, saving    the commands
reader, writer          records out of topics and into them
source, template, screen    input files, the format of consume -f, and tables and questions
completion              Tab in bash, zsh and fish
"""
