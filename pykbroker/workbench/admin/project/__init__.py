"""Gives a starting cluster the topics, schemas and records of a project, of --topic and of --schemas.

state       StartState, which several clusters can start from
preparing   builds it before any broker starts; checking rehearses the schemas and records for that
kept        keeps the checked records in memory; cache stores the whole state of a large project for other processes
packing     the format of that cache
applying    the order of the steps, and their repetition while other nodes are starting
topics      creates the missing topics, and reports how the others differ
schemas     registers the schemas, first in memory and then in the cluster; seeding avoids that where it can
types       reads the schema files of the declared types, and hands the types to the operations and the commands
lifting     finds the configs with which a topic accepts and keeps its saved records, or rejects the load
opening     reads a records file with its schemas
generated   makes the records of `generate`, and finds the keys that its rules name
batches     encodes its records as batches, which are the same at each start and on each node
loading     writes each record once
dormant     lets a kit create a topic's logs and records at their first use
ledger      the topic that lists the loads that have begun and ended
same_records  finds whether a topic has the records that an edited file or other options give
served      what a cluster knows of its project
comparing   finds how a running cluster differs from its project; schema_differences does so for the registry
updating    removes the differences that cost no data, for `pykbroker apply`
"""

from pykbroker.workbench.admin.project.applying import apply
from pykbroker.workbench.admin.project.preparing import prepare
from pykbroker.workbench.admin.project.state import StartState

__all__ = ["StartState", "apply", "prepare"]
