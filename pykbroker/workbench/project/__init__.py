"""pykbroker.toml, in which a project declares its Kafka. admin/project/ applies it to a broker.

location   finds the file and the folder of `up`. Every start imports it, so this package imports nothing else up front
foreign    recognizes a file of that name that has another meaning
model      the content of a valid file
service    the table [service], by which shaking judges
keys       the table of keys, from which pykbroker.schema.json and the manual's reference are generated too
document   bytes to TOML tables, with advice for syntax errors
reader     checks the tables, and builds the model
configs    checks broker settings and topic configs
read_options  the options with which a records file is read
records    reads a topic's records file, as `produce` or `load` would
difference a difference between a running broker and its project
stamps     notices that a file of the project has changed
writer     formats a file, for `pykbroker clone`
"""
