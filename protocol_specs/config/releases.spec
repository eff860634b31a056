# The configs in which earlier releases differ from Kafka 4.4, from the ConfigDefs of their jars. Notation: README.md.
#
# A release also accepts everything that 4.4 accepts, so newer configs and narrower ranges are not listed. Neither are
# the old defaults that would turn off or retune pykbroker's coordinators and metadata log. Old values that pykbroker
# cannot run with are in pykbroker/config/sources/old_values.py.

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
