"""The KRaft controller: turns (image, request, now) into metadata records and a response.

controller           Controller: replay → append → publish → respond, serialised; used by handlers/controller/
controller_loop      fsyncs appends and completes them; fences expired brokers; periodic snapshots
result               ControllerResult
cluster_control      registration, fencing, controlled shutdown                (ClusterControlManager)
broker_heartbeats    broker sessions, in memory only; next_deadline()          (BrokerHeartbeatManager)
topic_control        create and delete topics                                  (ReplicationControlManager, split)
partition_control    add partitions
new_partitions       replicas, leader and ISR of new partitions
replica_placement    assigns replicas to brokers                               (StripedReplicaPlacer)
election/            elections of partition leaders                            (PartitionChangeBuilder)
isr_control          ISR changes requested by leaders                          (KIP-497)
reassignment         partition reassignments                                   (KIP-455)
feature_control      feature levels                                            (FeatureControlManager)
directory_control    assignment of replicas to directories                     (KIP-858)
configuration_control  dynamic configs                                         (ConfigurationControlManager)
producer_id_control  blocks of producer ids                                    (ProducerIdControlManager)
acl_control          ACLs                                                      (AclControlManager)
scram_control        SCRAM users                                               (ScramControlManager)
delegation_token_control  delegation tokens                                    (DelegationTokenControlManager)
client_quota_control  quotas of users, clients and addresses                   (ClientQuotaControlManager)
activation           first records of a new leader                             (ActivationRecordsGenerator)

apis                 the APIs served on the controller's listener              (ControllerApis)

May import layers 0–2, raft, request and pending; trio only in *_loop. apis may also import dispatch.

How shared_server.py, controller_server.py and broker.py compose it:
    logs.open(node_id=…, …)                       # LogManager: directories made, formatted, locked
    log = open_metadata_log(directory, files=logs.files, clock=clock, config=config)  # pykbroker.broker.raft.opening
    publisher = MetadataPublisher(cluster_id)  # pykbroker.broker.metadata.publisher; publisher.image is Services.image
    controller = Controller(node_id=…, cluster_id=…, config=…, clock=…, log=log, publisher=publisher,
                            directory_id=logs.directories[0].id)
    controller.start()                            # the only voter: load, lead, activate; publisher.image is complete
    await nursery.start(ControllerLoop(controller).run)
    link = LocalControllerLink(controller, node_id)       # pykbroker.broker.controller_link.local; Services.controller
    lifecycle = LifecycleLoop(link=link, config=…, image=lambda: publisher.image, node_id=…, cluster_id=…,
                              incarnation_id=Uuid.random(), directory_ids=logs.directory_ids, endpoints=[…],
                              rack=…, previous_epoch=logs.previous_broker_epoch())
    …load logs…
    broker_epoch = await lifecycle.register()     # the broker is registered, fenced
    await lifecycle.catch_up()                    # the image contains the registration
    publisher.subscribe(replicas); …subscribe(coordinators); …subscribe(dynamic_config)
    await lifecycle.unfence()                     # partitions get their leaders; serve
    nursery.start_soon(lifecycle.run)             # heartbeats
    …
    await lifecycle.controlled_shutdown()         # the broker leads nothing and is fenced
    logs.shutdown(broker_epoch); cancel the loops; controller.close()          # log.close() where start() failed

A controller handler (handlers/controller/<api>.py):
    async def handle(controller: Controller, ctx: RequestContext, request: XRequest) -> XResponse:
        return await controller.execute(lambda image: decide(image, request, …))       # decide returns ControllerResult

`image` there is the newest one, including what is not yet committed; records are plain messages, their versions follow
metadata.version. A decision that raises KafkaError has no effect.
"""
