"""Operations on brokers, written once for the test kit, the HTTP API and the page.

An operation gets a Cluster and reaches its brokers only through broker calls. So it works for one broker, for a kit's
cluster and for the processes of `--brokers N`. To add one, write it in any module of this package:

    @broker_call
    async def count_logs(local: LocalBroker) -> int: ...

    @operation
    async def logs(cluster: Cluster) -> int:
        return sum((await cluster.brokers.call_all(count_logs)).values())

An operation marked `@operation(public=False)` is internal: it has no route and no method.

operation, catalog           the two decorators, and the list of all operations
cluster, local_broker        the arguments of an operation and of a broker call; parts is their lazily created state
local_client                 Kafka requests to a broker in this process
json_values, failures        arguments, results and exceptions as JSON
local/, rpc/                 brokers in this process, and in other processes
lifecycle, leaders, settling starting and stopping brokers, and moving leaders
topics, records/, groups     topics, records and groups; data_loss logs what an operation has deleted
sql/                         SQL over topics, in a child process
registry                     the cluster's own schema registry, on the topic _schemas
schemas                      the operations that use the registry
waits, fetches               waits for groups
shaken_waits                 the hook through which shake/ lengthens the waits
events, report               diagnoses, and the report of a failed test
notices/                     the calls of a test that have checked nothing
reachability                 which other nodes respond
client_settings              settings for client libraries
project/                     the topics, schemas and records that a cluster starts with
acls/                        the least ACLs that the clients need
faults/, timing/             injected faults and the clock
"""
