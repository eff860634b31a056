# The configs in which earlier releases differ from Kafka 4.4, from the ConfigDefs of their jars. Notation: README.md.
#
# A release also accepts everything that 4.4 accepts, so newer configs are listed only for the report of
# --kafka-versions, at the end. Narrower ranges are not listed. Neither are the old defaults that would turn off or
# retune pykbroker's coordinators and metadata log. Old values that pykbroker cannot run with are in
# pykbroker/broker/config/sources/old_values.py.

config broker until 4.2
group.share.enable boolean = false internal inert (removed)
internal.metadata.max.fetch.size.in.bytes int = 8388608 internal inert (removed)
share.coordinator.snapshot.update.records.per.snapshot int = 500 0..

config broker until 4.0
group.coordinator.new.enable boolean = true internal inert (removed)
group.share.max.groups short = 10 1..100 inert (removed)
metadata.log.segment.min.bytes int = 8388608 12.. internal inert (removed)
share.fetch.max.fetch.records int = max internal inert (removed)

config topic until 4.0
segment.bytes int = 1073741824 14..

config broker until 3.9
auto.include.jmx.reporter boolean = true inert (removed)
broker.id.generation.enable boolean = true inert (removed)
control.plane.listener.name string = null inert (removed)
controlled.shutdown.max.retries int = 3 inert (removed)
controlled.shutdown.retry.backoff.ms long = 5000 inert (removed)
delegation.token.master.key password = null inert (removed)
eligible.leader.replicas.enable boolean = false inert (removed)
group.coordinator.new.enable boolean = false
group.coordinator.threads int = 1 1..
inter.broker.protocol.version string = 3.9-IV0 @kafka-version inert (removed)
leader.imbalance.per.broker.percentage int = 10 inert (removed)
log.message.downconversion.enable boolean = true cluster-wide
log.message.format.version string = 3.0-IV1 @kafka-version inert (removed)
log.message.timestamp.after.max.ms long = max 0..
log.message.timestamp.difference.max.ms long = max 0.. cluster-wide
log.segment.bytes int = 1073741824 14..
metric.reporters list = []
num.recovery.threads.per.data.dir int = 1 1..
offsets.commit.required.acks short = -1 inert (removed)
password.encoder.cipher.algorithm string = AES/CBC/PKCS5Padding inert (removed)
password.encoder.iterations int = 4096 1024.. inert (removed)
password.encoder.key.length int = 128 8.. inert (removed)
password.encoder.keyfactory.algorithm string = null inert (removed)
password.encoder.old.secret password = null inert (removed)
password.encoder.secret password = null inert (removed)
remote.log.manager.copier.thread.pool.size int = -1 -1..
remote.log.manager.expiration.thread.pool.size int = -1 -1..
remote.log.manager.thread.pool.size int = 10 1..
reserved.broker.max.id int = 1000 0.. inert (removed)
zookeeper.clientCnxnSocket string = null inert (removed)
zookeeper.connect string = null inert (removed)
zookeeper.connection.timeout.ms int = null inert (removed)
zookeeper.max.in.flight.requests int = 10 1.. inert (removed)
zookeeper.metadata.migration.enable boolean = false inert (removed)
zookeeper.metadata.migration.min.batch.size int = 200 1.. internal inert (removed)
zookeeper.session.timeout.ms int = 18000 inert (removed)
zookeeper.set.acl boolean = false inert (removed)
zookeeper.ssl.cipher.suites list = null inert (removed)
zookeeper.ssl.client.enable boolean = false inert (removed)
zookeeper.ssl.crl.enable boolean = false inert (removed)
zookeeper.ssl.enabled.protocols list = null inert (removed)
zookeeper.ssl.endpoint.identification.algorithm string = HTTPS inert (removed)
zookeeper.ssl.keystore.location string = null inert (removed)
zookeeper.ssl.keystore.password password = null inert (removed)
zookeeper.ssl.keystore.type string = null inert (removed)
zookeeper.ssl.ocsp.enable boolean = false inert (removed)
zookeeper.ssl.protocol string = TLSv1.2 inert (removed)
zookeeper.ssl.truststore.location string = null inert (removed)
zookeeper.ssl.truststore.password password = null inert (removed)
zookeeper.ssl.truststore.type string = null inert (removed)

config topic until 3.9
message.downconversion.enable boolean = true < log.message.downconversion.enable
message.format.version string = 3.0-IV1 @kafka-version inert (the log has one format) < log.message.format.version
message.timestamp.after.max.ms long = max 0..
message.timestamp.difference.max.ms long = max 0.. < log.message.timestamp.difference.max.ms

config broker until 3.8
inter.broker.protocol.version string = 3.8-IV0 @kafka-version
remote.log.manager.copier.thread.pool.size int = 10 1..
remote.log.manager.expiration.thread.pool.size int = 10 1..

config broker until 3.7
inter.broker.protocol.version string = 3.7-IV4 @kafka-version
unstable.metadata.versions.enable boolean = false internal inert (removed)

config broker until 3.6
inter.broker.protocol.version string = 3.6-IV2 @kafka-version

config broker until 3.5
inter.broker.protocol.version string = 3.5-IV2 @kafka-version

config broker until 3.4
inter.broker.protocol.version string = 3.4-IV0 @kafka-version

config broker until 3.3
inter.broker.protocol.version string = 3.3-IV3 @kafka-version

config broker until 3.2
inter.broker.protocol.version string = 3.2-IV0 @kafka-version

config topic until 3.2
flush.messages long = max 0..
segment.index.bytes int = 10485760 0..

config broker until 3.1
inter.broker.protocol.version string = 3.1-IV0 @kafka-version
zookeeper.sync.time.ms int = 2000 inert (removed)

config broker until 3.0
inter.broker.protocol.version string = 3.0-IV1 @kafka-version

config broker until 2.8
advertised.host.name string = null inert (removed)
advertised.port int = null inert (removed)
host.name string = "" inert (removed)
inter.broker.protocol.version string = 2.8-IV1 @kafka-version
log.message.format.version string = 2.8-IV1 @kafka-version
port int = 9092 inert (removed)
quota.consumer.default long = max 1.. inert (removed)
quota.producer.default long = max 1.. inert (removed)

config topic until 2.8
message.format.version string = 2.8-IV1 @kafka-version

# The configs that each release has added. name=value is a new value or list element of an older config.

config broker since 4.4
errors.deadletterqueue.auto.create.topics.enable errors.deadletterqueue.topic.name.prefix
group.consumer.assignor.offload.enable group.share.assignor.offload.enable group.share.dlq.manager.class.name
group.streams.acceptable.recovery.lag group.streams.assignor.offload.enable group.streams.assignors
group.streams.max.warmup.replicas group.streams.min.task.offset.interval.ms group.streams.num.warmup.replicas
group.streams.rack.aware.assignment.tags group.streams.task.offset.interval.ms
group.streams.topology.description.plugin.class log.remote.copy.lag.bytes log.remote.copy.lag.ms
max.decompressed.message.bytes sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer

config group since 4.4
consumer.assignor.offload.enable errors.deadletterqueue.copy.record.enable errors.deadletterqueue.topic.name
share.assignor.offload.enable streams.acceptable.recovery.lag streams.assignor.name streams.assignor.offload.enable
streams.num.warmup.replicas streams.rack.aware.assignment.tags streams.task.offset.interval.ms

config topic since 4.4
errors.deadletterqueue.group.enable max.decompressed.message.bytes remote.copy.lag.bytes remote.copy.lag.ms

config broker since 4.3
controller.quorum.fetch.max.bytes controller.quorum.fetch.snapshot.max.bytes cordoned.log.dirs
follower.fetch.last.tiered.offset.enable group.consumer.assignment.interval.ms group.consumer.max.assignment.interval.ms
group.consumer.min.assignment.interval.ms group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes
group.share.assignment.interval.ms group.share.max.assignment.interval.ms group.share.max.delivery.count.limit
group.share.max.partition.max.record.locks group.share.min.assignment.interval.ms group.share.min.delivery.count.limit
group.share.min.partition.max.record.locks group.streams.assignment.interval.ms group.streams.max.assignment.interval.ms
group.streams.min.assignment.interval.ms remote.log.index.file.cache.ttl.ms share.coordinator.cached.buffer.max.bytes

config group since 4.3
consumer.assignment.interval.ms share.assignment.interval.ms share.delivery.count.limit share.partition.max.record.locks
share.renew.acknowledge.enable streams.assignment.interval.ms

config broker since 4.2
config.providers controller.quorum.auto.join.enable group.coordinator.append.linger.ms=-1
group.share.initialize.retry.interval.ms group.streams.initial.rebalance.delay.ms
remote.log.manager.follower.thread.pool.size share.coordinator.append.linger.ms=-1

config group since 4.2
streams.initial.rebalance.delay.ms

config broker since 4.1
group.consumer.regex.refresh.interval.ms group.coordinator.rebalance.protocols=streams group.share.assignors
group.share.max.share.sessions group.streams.heartbeat.interval.ms group.streams.max.heartbeat.interval.ms
group.streams.max.session.timeout.ms group.streams.max.size group.streams.max.standby.replicas
group.streams.min.heartbeat.interval.ms group.streams.min.session.timeout.ms group.streams.num.standby.replicas
group.streams.session.timeout.ms internal.metadata.delete.delay.millis internal.metadata.log.segment.bytes
internal.metadata.max.batch.size.in.bytes internal.metadata.max.fetch.size.in.bytes sasl.oauthbearer.assertion.algorithm
sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.exp.seconds sasl.oauthbearer.assertion.claim.iss
sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds
sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file
sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.assertion.template.file
sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret
sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.scope
share.coordinator.cold.partition.snapshot.interval.ms transaction.two.phase.commit.enable

config group since 4.1
share.isolation.level streams.heartbeat.interval.ms streams.num.standby.replicas streams.session.timeout.ms

config topic since 4.1
internal.segment.bytes

config broker since 4.0
add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms
controller.performance.always.log.threshold.ms controller.performance.sample.period.ms group.share.persister.class.name
remote.list.offsets.request.timeout.ms share.coordinator.append.linger.ms share.coordinator.load.buffer.size
share.coordinator.snapshot.update.records.per.snapshot share.coordinator.state.topic.compression.codec
share.coordinator.state.topic.min.isr share.coordinator.state.topic.num.partitions
share.coordinator.state.topic.prune.interval.ms share.coordinator.state.topic.replication.factor
share.coordinator.state.topic.segment.bytes share.coordinator.threads share.coordinator.write.timeout.ms
share.fetch.max.fetch.records share.fetch.purgatory.purge.interval.requests

config group since 4.0
consumer.heartbeat.interval.ms consumer.session.timeout.ms share.auto.offset.reset share.heartbeat.interval.ms
share.record.lock.duration.ms share.session.timeout.ms

config broker since 3.9
group.coordinator.rebalance.protocols=share group.share.delivery.count.limit group.share.enable
group.share.heartbeat.interval.ms group.share.max.groups group.share.max.heartbeat.interval.ms
group.share.max.record.lock.duration.ms group.share.max.session.timeout.ms group.share.max.size
group.share.min.heartbeat.interval.ms group.share.min.record.lock.duration.ms group.share.min.session.timeout.ms
group.share.partition.max.record.locks group.share.record.lock.duration.ms group.share.session.timeout.ms
unclean.leader.election.interval.ms

config topic since 3.9
remote.log.copy.disable remote.log.delete.on.disable

config broker since 3.8
compression.gzip.level compression.lz4.level compression.zstd.level controller.quorum.bootstrap.servers
group.consumer.migration.policy group.coordinator.append.linger.ms log.dir.failure.timeout.ms log.initial.task.delay.ms
max.request.partition.size.limit remote.fetch.max.wait.ms remote.log.manager.copier.thread.pool.size
remote.log.manager.copy.max.bytes.per.second remote.log.manager.copy.quota.window.num
remote.log.manager.copy.quota.window.size.seconds remote.log.manager.expiration.thread.pool.size
remote.log.manager.fetch.max.bytes.per.second remote.log.manager.fetch.quota.window.num
remote.log.manager.fetch.quota.window.size.seconds unstable.feature.versions.enable

config topic since 3.8
compression.gzip.level compression.lz4.level compression.zstd.level

config broker since 3.7
eligible.leader.replicas.enable group.coordinator.rebalance.protocols ssl.allow.dn.changes ssl.allow.san.changes
telemetry.max.bytes unstable.metadata.versions.enable

config broker since 3.6
log.local.retention.bytes log.local.retention.ms log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms
remote.log.metadata.custom.metadata.max.bytes transaction.partition.verification.enable
zookeeper.metadata.migration.min.batch.size

config topic since 3.6
message.timestamp.after.max.ms message.timestamp.before.max.ms

config broker since 3.5
group.consumer.assignors group.consumer.heartbeat.interval.ms group.consumer.max.heartbeat.interval.ms
group.consumer.max.session.timeout.ms group.consumer.max.size group.consumer.min.heartbeat.interval.ms
group.consumer.min.session.timeout.ms group.consumer.session.timeout.ms group.coordinator.new.enable
group.coordinator.threads server.max.startup.time.ms unstable.api.versions.enable

config broker since 3.4
auto.include.jmx.reporter metadata.log.max.snapshot.interval.ms producer.id.expiration.check.interval.ms
producer.id.expiration.ms zookeeper.metadata.migration.enable

config broker since 3.3
early.start.listeners metadata.max.idle.interval.ms

config broker since 3.2
socket.listen.backlog.size

config broker since 3.1
sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms
sasl.oauthbearer.clock.skew.seconds sasl.oauthbearer.expected.audience sasl.oauthbearer.expected.issuer
sasl.oauthbearer.jwks.endpoint.refresh.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms
sasl.oauthbearer.jwks.endpoint.retry.backoff.ms sasl.oauthbearer.jwks.endpoint.url sasl.oauthbearer.scope.claim.name
sasl.oauthbearer.sub.claim.name sasl.oauthbearer.token.endpoint.url

config broker since 3.0
metadata.log.max.record.bytes.between.snapshots metadata.log.segment.bytes metadata.log.segment.min.bytes
metadata.log.segment.ms metadata.max.retention.bytes metadata.max.retention.ms
remote.log.index.file.cache.total.size.bytes remote.log.manager.task.interval.ms
remote.log.manager.task.retry.backoff.max.ms remote.log.manager.task.retry.backoff.ms
remote.log.manager.task.retry.jitter remote.log.manager.thread.pool.size remote.log.metadata.manager.class.name
remote.log.metadata.manager.class.path remote.log.metadata.manager.impl.prefix remote.log.metadata.manager.listener.name
remote.log.reader.max.pending.tasks remote.log.reader.threads remote.log.storage.manager.class.name
remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix remote.log.storage.system.enable

config topic since 3.0
local.retention.bytes local.retention.ms remote.storage.enable
