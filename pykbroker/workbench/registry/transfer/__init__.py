"""Moves schemas between files and any registry, through a blocking function that makes REST calls.

calls         that function
responses     reads its responses
files         turns schema files into subjects or into a type
imports       reads those files, and finds their imports
proto_path    the folders in which imports are searched
build_output  what that search leaves out
registration  registers such files
export        reads schemas with their ids, versions and references
restore       registers them with those ids where that is safe
target        decides which ids may be chosen in a registry, and changes and resets its modes
references    orders, parses and compares exported schemas
folder        exported schemas as readable files
guids         looks up the GUID of an id
frames        finds the ids in records, and rewrites them
"""
