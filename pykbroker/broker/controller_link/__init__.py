"""The broker's requests to its controller. Embedded and remote controllers have the same interface.

local            the embedded controller: a function call
remote_loop      a remote controller: envelopes, retries after a leader change (NodeToControllerChannelManager)
cluster_id_loop  fetches the cluster id for a node with empty directories          (KIP-919)
cluster_search   decides whether a new controller creates the cluster or joins one
auto_topic_creation  creates topics that clients or coordinators need              (AutoTopicCreationManager)
streams_topics_loop  creates streams groups' internal topics in the background     (AutoTopicCreationManager)
internal_replicas  the intended replica count of the internal topics, and the brokers to add
internal_replicas_loop  requests those reassignments
stop_order_loop  lets the broker from which the internal topics have grown stop last
first_topics     creates the topics listed in create.topics at startup
lifecycle_loop   registration, unfencing, heartbeats, controlled shutdown          (BrokerLifecycleManager)

May import layers 0–3, and handlers/controller by name, when a request is forwarded.
"""
