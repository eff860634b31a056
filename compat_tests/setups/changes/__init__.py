"""The data survives a change of the set-up, and there is always a way back.

After any change, the cluster is whole, or a message names the cause and a remedy that works. A refused start changes no
file. Each module here that has a tuple CHANGES adds rows to the table:

    def other_node_id(cluster: Compose) -> None:
        cluster.stop()
        cluster.set({"node.id": "7"}, 1)
        message = cluster.refused(1)  # fails if the node starts, or changes a file
        cluster.set(message.setting("node.id"), 1)  # follows the advice
        cluster.start()
        cluster.check()

    CHANGES = (Change(other_node_id, Way.CONTROLLER, brokers=1, covers="node.id"),)

The function gets a running cluster that has records, commits, transactions, schemas and ACLs. When it returns, the
test restores the first set-up, starts it, and checks the data again. So a row that ends with a refusal needs no more.
**Take each command, setting and file name of a remedy from the Message**, so that wrong advice fails the row.

Each row has a network namespace and a home directory of its own, so default ports and directories are safe to use.
To run one: `python3 tools/dev.py test compat_tests/setups/changes -k other_node_id`. Its logs are in pytest's folder.

change: Change, the options of a row
cluster: what all rows can do: check the data, run commands, follow advice
compose: Compose, for the ways VOTERS, CONTROLLER and ZOOKEEPER_*: edits, starts and stops separate nodes
checkout: Checkout, for the ways UP_1 and UP_3: runs `up` and `serve`, and edits the project file
message: Message, which finds the advice in an output

The rows:
options, project_file: the options of `up` and `serve`, and edits of the project
nodes, quorum, outages: edits of a compose file, lost volumes, and the order of starts and stops
directories: a data directory is left out, and returns
stored_setup: changes that the data directory explains, such as from ZooKeeper to KRaft
stop_order, gone_brokers: a cluster loses brokers for good
zookeeper, elections: changes with the ZooKeeper stand-in
real_zookeeper: new brokers find a real ZooKeeper
"""
