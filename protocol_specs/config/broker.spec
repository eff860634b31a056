# What a node can be told in its own configuration (AbstractKafkaConfig). Notation: README.md here.

config broker

add.partitions.to.txn.retry.backoff.max.ms int = 100 0.. high
  Longest wait between tries to add a partition to a transaction on the server side.
add.partitions.to.txn.retry.backoff.ms int = 20 1.. high
  First wait between tries to add a partition to a transaction on the server side.
advertised.listeners list = null nonempty high
  Addresses told to clients, one per listener; unset: listeners (pykbroker: the address by which the client came).
alter.config.policy.class.name class = null low inert (no Java classes here)
  Class that may refuse AlterConfigs requests.
alter.log.dirs.replication.quota.window.num int = 11 1.. low
  Samples kept for the quota on moves between log directories.
alter.log.dirs.replication.quota.window.size.seconds int = 1 1.. low
  Length of a sample for the quota on moves between log directories.
authorizer.class.name string = "" nonnull low
  Authorizer that decides on every request; empty: everybody may do everything.
auto.create.topics.enable boolean = true high
  Whether a Metadata request or a produce may create the topic it names.
auto.leader.rebalance.enable boolean = true high
  Whether the controller moves leadership back to preferred replicas from time to time.
background.threads int = 10 1.. cluster-wide high inert (one event loop, no pools of threads)
  Threads for background work.
broker.heartbeat.interval.ms int = 2000
  Time between heartbeats of a broker to the controller.
broker.id int = -1 high
  Old name of node.id; must agree with it.
broker.rack string = null
  Rack of this broker, used when replicas are placed.
broker.session.timeout.ms int = 9000
  A broker silent for so long is fenced by the controller.
client.quota.callback.class class = null low inert (no Java classes here)
  Class that decides on client quotas.
compression.gzip.level int = -1 @gzip-level cluster-wide
  Level when the broker compresses with gzip; -1 is the codec's own default.
compression.lz4.level int = 9 1..17 cluster-wide
  Level when the broker compresses with lz4.
compression.type string = producer {uncompressed, zstd, lz4, snappy, gzip, producer} cluster-wide high
  Codec in which batches are stored; producer keeps what the producer chose.
compression.zstd.level int = 3 -131072..22 cluster-wide
  Level when the broker compresses with zstd.
config.providers list = [] cluster-wide low
  Names of configuration providers, for values in files and environment variables.
connection.failed.authentication.delay.ms int = 100 0.. low
  Delay before a connection that failed to authenticate is closed.
connections.max.idle.ms long = 600000
  A connection without traffic for so long is closed.
connections.max.reauth.ms long = 0
  Longest life of a SASL session before it must authenticate again; 0: no limit.
controlled.shutdown.enable boolean = true
  Whether leadership is handed over before the broker stops.
controller.listener.names list nonempty high required ours [CONTROLLER]
  Listeners of the controller, comma separated.
controller.performance.always.log.threshold.ms long = 2000 0.. internal inert (the log names slow requests instead)
  Controller events slower than this are always logged.
controller.performance.sample.period.ms long = 60000 100.. internal inert (the log names slow requests instead)
  Period in which the controller reports its slowest event.
controller.quorum.append.linger.ms int = 25 0.. inert (the controller appends at once, and writes that arrive together share an fsync)
  How long the quorum leader gathers records before it writes them.
controller.quorum.auto.join.enable boolean = false low
  Whether a controller adds itself to the voters.
controller.quorum.bootstrap.servers list = [] @servers high
  Addresses at which the controller quorum is found.
controller.quorum.election.backoff.max.ms int = 1000 0.. high
  Longest wait before a new quorum election.
controller.quorum.election.timeout.ms int = 1000 0.. high
  Longest wait for votes before a new quorum election.
controller.quorum.fetch.max.bytes int = 1048576 1.. low
  Most bytes of one fetch of the metadata log.
controller.quorum.fetch.snapshot.max.bytes int = 1048576 1.. low
  Most bytes of one fetch of a metadata snapshot.
controller.quorum.fetch.timeout.ms int = 2000 0.. high
  A voter without a successful fetch for so long becomes a candidate.
controller.quorum.request.timeout.ms int = 2000 0..
  Timeout of requests between quorum nodes.
controller.quorum.retry.backoff.ms int = 20 0.. low
  Wait before a failed quorum request is repeated.
controller.quorum.voters list = [] @voters high
  Voters of a static quorum as id@host:port, comma separated.
controller.quota.window.num int = 11 1.. low
  Samples kept for the quota on topic changes.
controller.quota.window.size.seconds int = 1 1.. low
  Length of a sample for the quota on topic changes.
controller.socket.timeout.ms int = 30000 inert (request.timeout.ms applies instead)
  Socket timeout of channels to the controller.
cordoned.log.dirs list = [] per-broker
  Log directories that get no new replicas; * means all.
create.topic.policy.class.name class = null low inert (no Java classes here)
  Class that may refuse CreateTopics requests.
default.replication.factor int = 1
  Replicas of a topic whose creator names no number.
delegation.token.expiry.check.interval.ms long = 3600000 1.. low
  Time between searches for expired delegation tokens.
delegation.token.expiry.time.ms long = 86400000 1..
  Life of a delegation token that is not renewed.
delegation.token.max.lifetime.ms long = 604800000 1..
  Longest life of a delegation token, renewals included.
delegation.token.secret.key password = null
  Secret with which delegation tokens are signed; the same on all nodes.
delete.records.purgatory.purge.interval.requests int = 1 inert (a delayed request is removed as soon as it completes)
  Finished waiting DeleteRecords requests kept before a clean-up.
delete.topic.enable boolean = true high
  Whether topics may be deleted.
early.start.listeners list = null high inert (the authorizer is ready before any listener opens)
  Listeners that open before the authorizer is ready.
errors.deadletterqueue.auto.create.topics.enable boolean = false cluster-wide
  Whether a missing dead-letter topic is created when a record is to be written to it.
errors.deadletterqueue.topic.name.prefix string = dlq. cluster-wide
  What the name of every dead-letter topic begins with; empty: any name will do.
fetch.max.bytes int = 57671680 1024..
  Most bytes of one fetch response, whatever the client asks for.
fetch.purgatory.purge.interval.requests int = 1000 inert (a delayed request is removed as soon as it completes)
  Finished waiting fetches kept before a clean-up.
follower.fetch.last.tiered.offset.enable boolean = false cluster-wide inert (no tiered storage)
  Whether a new follower may start behind the last tiered offset.
group.consumer.assignment.interval.ms int = 1000 0.. cluster-wide ours 0
  Least time between assignments of a consumer group.
group.consumer.assignor.offload.enable boolean = true cluster-wide internal inert (one event loop, no pools of threads)
  Whether consumer groups are assigned in a background thread.
group.consumer.assignors list = [uniform, range] nonempty
  Server-side assignors of consumer groups, the first is the default.
group.consumer.heartbeat.interval.ms int = 5000 1..
  Heartbeat interval told to members of consumer groups (pykbroker: shorter during a rebalance unless set).
group.consumer.max.assignment.interval.ms int = 15000 0..
  Largest consumer.assignment.interval.ms a group may ask for.
group.consumer.max.heartbeat.interval.ms int = 15000 1..
  Largest consumer.heartbeat.interval.ms a group may ask for.
group.consumer.max.session.timeout.ms int = 60000 1..
  Largest consumer.session.timeout.ms a group may ask for.
group.consumer.max.size int = max 1..
  Most members of a consumer group.
group.consumer.migration.policy string = bidirectional {DISABLED, DOWNGRADE, UPGRADE, BIDIRECTIONAL}i
  Whether groups may change between the classic and the consumer protocol.
group.consumer.min.assignment.interval.ms int = 0 0..
  Smallest consumer.assignment.interval.ms a group may ask for.
group.consumer.min.heartbeat.interval.ms int = 5000 1..
  Smallest consumer.heartbeat.interval.ms a group may ask for.
group.consumer.min.session.timeout.ms int = 45000 1..
  Smallest consumer.session.timeout.ms a group may ask for.
group.consumer.regex.refresh.interval.ms int = 600000 10000.. internal
  Time between evaluations of subscribed regular expressions.
group.consumer.session.timeout.ms int = 45000 1..
  A member of a consumer group silent for so long is removed.
group.coordinator.append.linger.ms int = -1 -1..
  How long the group coordinator gathers records; -1: by load (pykbroker: not at all).
group.coordinator.background.threads int = 2 1.. high inert (one event loop, no pools of threads)
  Threads for slow work of the group coordinator.
group.coordinator.cached.buffer.max.bytes int = 1048588 524288.. cluster-wide inert (no buffer is kept)
  Largest write buffer that the group coordinator keeps for reuse.
group.coordinator.rebalance.protocols list = [classic, consumer, streams] {consumer, classic, share, streams} nonempty
  Group protocols that are served; classic is always on.
group.coordinator.threads int = 4 1.. high inert (one event loop, no pools of threads)
  Threads of the group coordinator.
group.initial.rebalance.delay.ms int = 3000 ours 0
  Wait for further members before the first rebalance of an empty classic group (pykbroker: adaptive unless set).
group.max.session.timeout.ms int = 1800000
  Largest session timeout of a classic group member.
group.max.size int = max 1..
  Most members of a classic group.
group.min.session.timeout.ms int = 6000
  Smallest session timeout of a classic group member.
group.share.assignment.interval.ms int = 1000 0.. cluster-wide ours 0
  Least time between assignments of a share group.
group.share.assignor.offload.enable boolean = true cluster-wide internal inert (one event loop, no pools of threads)
  Whether share groups are assigned in a background thread.
group.share.assignors list = [simple] nonempty
  Assignors of share groups.
group.share.delivery.count.limit int = 5 2..10
  How often a record is delivered to a share group before it is archived.
group.share.dlq.manager.class.name string = org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager internal inert (no Java classes here)
  Class that writes to dead-letter topics.
group.share.heartbeat.interval.ms int = 5000 1..
  Heartbeat interval told to members of share groups (pykbroker: shorter during a rebalance unless set).
group.share.initialize.retry.interval.ms int = 30000 1.. low internal
  Wait before share state that failed to initialize is tried again.
group.share.max.assignment.interval.ms int = 15000 0..
  Largest share.assignment.interval.ms a group may ask for.
group.share.max.delivery.count.limit int = 10 5..25
  Largest share.delivery.count.limit a group may ask for.
group.share.max.heartbeat.interval.ms int = 15000 1..
  Largest share.heartbeat.interval.ms a group may ask for.
group.share.max.partition.max.record.locks int = 4000 2000..10000
  Largest share.partition.max.record.locks a group may ask for.
group.share.max.record.lock.duration.ms int = 60000 30000..3600000
  Largest share.record.lock.duration.ms a group may ask for.
group.share.max.session.timeout.ms int = 60000 1..
  Largest share.session.timeout.ms a group may ask for.
group.share.max.share.sessions int = 2000 1..
  Most share sessions of a broker.
group.share.max.size int = 200 1..1000
  Most members of a share group.
group.share.min.assignment.interval.ms int = 0 0..
  Smallest share.assignment.interval.ms a group may ask for.
group.share.min.delivery.count.limit int = 2 2..5
  Smallest share.delivery.count.limit a group may ask for.
group.share.min.heartbeat.interval.ms int = 5000 1..
  Smallest share.heartbeat.interval.ms a group may ask for.
group.share.min.partition.max.record.locks int = 100 100..2000
  Smallest share.partition.max.record.locks a group may ask for.
group.share.min.record.lock.duration.ms int = 15000 1000..30000
  Smallest share.record.lock.duration.ms a group may ask for.
group.share.min.session.timeout.ms int = 45000 1..
  Smallest share.session.timeout.ms a group may ask for.
group.share.partition.max.record.locks int = 2000 100..10000
  Most records of a share partition that are in flight at once.
group.share.persister.class.name string = org.apache.kafka.server.share.persister.DefaultStatePersister internal inert (no Java classes here)
  Class that persists share state.
group.share.record.lock.duration.ms int = 30000 1000..3600000
  How long an acquired record stays locked for its consumer.
group.share.session.timeout.ms int = 45000 1..
  A member of a share group silent for so long is removed.
group.streams.acceptable.recovery.lag long = 10000 0.. internal
  A task that lags no further behind may become active on its new member.
group.streams.assignment.interval.ms int = 1000 0.. cluster-wide ours 0
  Least time between assignments of a streams group.
group.streams.assignor.offload.enable boolean = true cluster-wide internal inert (one event loop, no pools of threads)
  Whether streams groups are assigned in a background thread.
group.streams.assignors list = [sticky] nonempty
  Assignors of streams groups, the first is the default.
group.streams.heartbeat.interval.ms int = 5000 1..
  Heartbeat interval told to members of streams groups (pykbroker: shorter during a rebalance unless set).
group.streams.initial.rebalance.delay.ms int = 3000 0.. ours 0
  Wait for further members before the first assignment of a streams group.
group.streams.max.assignment.interval.ms int = 15000 0..
  Largest streams.assignment.interval.ms a group may ask for.
group.streams.max.heartbeat.interval.ms int = 15000 1..
  Largest streams.heartbeat.interval.ms a group may ask for.
group.streams.max.session.timeout.ms int = 60000 1..
  Largest streams.session.timeout.ms a group may ask for.
group.streams.max.size int = max 1..
  Most members of a streams group.
group.streams.max.standby.replicas int = 2 0..
  Largest streams.num.standby.replicas a group may ask for.
group.streams.max.warmup.replicas int = 20 0.. internal inert (the sticky assignor creates no warm-up replicas)
  Largest streams.num.warmup.replicas a group may ask for.
group.streams.min.assignment.interval.ms int = 0 0..
  Smallest streams.assignment.interval.ms a group may ask for.
group.streams.min.heartbeat.interval.ms int = 5000 1..
  Smallest streams.heartbeat.interval.ms a group may ask for.
group.streams.min.session.timeout.ms int = 45000 1..
  Smallest streams.session.timeout.ms a group may ask for.
group.streams.min.task.offset.interval.ms int = 15000 1.. internal
  Smallest streams.task.offset.interval.ms a group may ask for.
group.streams.num.standby.replicas int = 0 0..
  Standby replicas of each task of a streams group.
group.streams.num.warmup.replicas int = 2 0.. internal inert (the sticky assignor creates no warm-up replicas)
  Most tasks of a streams group that warm up on their next member at once.
group.streams.rack.aware.assignment.tags list = [] low
  Client tags over which the standby replicas of a task are spread.
group.streams.session.timeout.ms int = 45000 1..
  A member of a streams group silent for so long is removed.
group.streams.task.offset.interval.ms int = 60000 1.. internal
  How often members of streams groups are asked for the offsets of their tasks.
group.streams.topology.description.plugin.class class = null inert (no Java classes here)
  Class that stores descriptions of topologies; pykbroker runs no Java plugins.
initial.broker.registration.timeout.ms int = 60000
  A broker that cannot register for so long stops.
inter.broker.listener.name string = null
  Listener that brokers use among themselves.
internal.metadata.delete.delay.millis long = 60000 low internal inert (old metadata files are deleted immediately)
  Wait before replaced files of the metadata log are deleted.
internal.metadata.log.segment.bytes int = null low internal
  Segment size of the metadata log, without lower limit.
internal.metadata.max.batch.size.in.bytes int = 8388608 low internal
  Largest batch in the metadata log.
kafka.metrics.polling.interval.secs int = 10 1.. low inert (no JMX metrics)
  Polling interval of the reporters in kafka.metrics.reporters.
kafka.metrics.reporters list = [] low inert (no JMX metrics)
  Classes that report the broker's own metrics.
leader.imbalance.check.interval.seconds long = 300 1.. high
  Time between checks for preferred leaders.
listener.security.protocol.map string = SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT per-broker low
  Security protocol of each listener name.
listeners list = [PLAINTEXT://:9092] nonempty per-broker high ours [PLAINTEXT://localhost:9092]
  Addresses to listen on, as NAME://host:port, comma separated.
log.cleaner.backoff.ms long = 15000 0.. cluster-wide
  Pause of the cleaner when there is nothing to clean.
log.cleaner.dedupe.buffer.size long = 134217728 cluster-wide
  Memory for the cleaner's offset maps, all threads together.
log.cleaner.delete.retention.ms long = 86400000 0.. cluster-wide
  How long delete markers stay in compacted topics.
log.cleaner.enable boolean = true
  Whether compacted topics are cleaned.
log.cleaner.io.buffer.load.factor double = 0.9 cluster-wide
  How full the cleaner's offset map may become.
log.cleaner.io.buffer.size int = 524288 0.. cluster-wide
  Memory for the cleaner's buffers, all threads together.
log.cleaner.io.max.bytes.per.second double = max cluster-wide
  Limit of the cleaner's reads and writes.
log.cleaner.max.compaction.lag.ms long = max 1.. cluster-wide
  Latest time at which a record becomes subject to compaction.
log.cleaner.min.cleanable.ratio double = 0.5 0..1 cluster-wide
  Share of uncleaned bytes that makes a log worth cleaning.
log.cleaner.min.compaction.lag.ms long = 0 0.. cluster-wide
  Earliest time at which a record may be compacted away.
log.cleaner.threads int = 1 0.. cluster-wide
  Threads of the cleaner.
log.cleanup.policy list = [delete] {compact, delete} cluster-wide
  What happens to old segments: delete, compact or both.
log.dir list = [/tmp/kafka-logs] nonempty high
  Directory of the logs, if log.dirs is not set.
log.dir.failure.timeout.ms long = 30000 1.. low
  A broker that cannot report a failed directory for so long stops.
log.dirs list = null nonempty high
  Directories of the logs, comma separated.
log.flush.interval.messages long = max 1.. cluster-wide high
  Messages after which a log is flushed to disk.
log.flush.interval.ms long = null cluster-wide high < log.flush.interval.ms log.flush.scheduler.interval.ms
  Longest time a message stays unflushed; unset: log.flush.scheduler.interval.ms.
log.flush.offset.checkpoint.interval.ms int = 60000 0.. high
  Time between writes of the recovery point checkpoint.
log.flush.scheduler.interval.ms long = max high
  Time between checks whether a log must be flushed.
log.flush.start.offset.checkpoint.interval.ms int = 60000 0.. high
  Time between writes of the log start offset checkpoint.
log.index.interval.bytes int = 4096 0.. cluster-wide
  Bytes of log between two entries of the offset index.
log.index.size.max.bytes int = 10485760 4.. cluster-wide
  Largest size of an offset index.
log.initial.task.delay.ms long = 30000 0.. low internal
  Wait after start before the first housekeeping of the logs.
log.local.retention.bytes long = -2 -2.. cluster-wide inert (no tiered storage)
  Bytes kept locally of tiered topics; -2: as retention.bytes.
log.local.retention.ms long = -2 -2.. cluster-wide inert (no tiered storage)
  Time kept locally of tiered topics; -2: as retention.ms.
log.message.timestamp.after.max.ms long = 3600000 0.. cluster-wide
  How far a record's timestamp may lie in the future.
log.message.timestamp.before.max.ms long = max 0.. cluster-wide
  How far a record's timestamp may lie in the past.
log.message.timestamp.type string = CreateTime {CreateTime, LogAppendTime} cluster-wide
  Whose time records carry: the producer's or the broker's.
log.preallocate boolean = false cluster-wide
  Whether new segments get their full size at once.
log.remote.copy.lag.bytes long = -1 -1.. cluster-wide inert (no tiered storage)
  Bytes that may wait before a segment of a tiered topic is copied; -1: as the local retention.
log.remote.copy.lag.ms long = 0 -1.. cluster-wide inert (no tiered storage)
  How long a segment of a tiered topic may wait to be copied; -1: as the local retention.
log.retention.bytes long = -1 cluster-wide high
  Bytes kept per partition; -1: no limit.
log.retention.check.interval.ms long = 300000 1..
  Time between searches for segments to delete.
log.retention.hours int = 168 high < log.retention.ms log.retention.minutes log.retention.hours
  Hours records are kept, if neither minutes nor ms are set.
log.retention.minutes int = null high < log.retention.ms log.retention.minutes log.retention.hours
  Minutes records are kept, if ms is not set.
log.retention.ms long = null cluster-wide high < log.retention.ms log.retention.minutes log.retention.hours
  Milliseconds records are kept; -1: for ever.
log.roll.hours int = 168 1.. high < log.roll.ms log.roll.hours
  Hours after which a new segment begins, if ms is not set.
log.roll.jitter.hours int = 0 0.. high < log.roll.jitter.ms log.roll.jitter.hours
  Most hours taken at random from log.roll.hours, if ms is not set.
log.roll.jitter.ms long = null cluster-wide high < log.roll.jitter.ms log.roll.jitter.hours
  Most milliseconds taken at random from log.roll.ms.
log.roll.ms long = null cluster-wide high < log.roll.ms log.roll.hours
  Milliseconds after which a new segment begins.
log.segment.bytes int = 1073741824 1048576.. cluster-wide high
  Largest size of a segment.
log.segment.delete.delay.ms long = 60000 0.. cluster-wide high
  Wait before a deleted segment's file is removed.
max.connection.creation.rate int = max 0.. cluster-wide
  Most new connections per second.
max.connections int = max 0.. cluster-wide
  Most connections of the broker; further ones wait or push out idle ones.
max.connections.per.ip int = max 0.. cluster-wide
  Most connections from one address.
max.connections.per.ip.overrides string = "" cluster-wide
  Other limits for single hosts, as host:number, comma separated.
max.decompressed.message.bytes int = 2147483639 1..2147483639 cluster-wide
  Largest record in a compressed batch, decompressed.
max.incremental.fetch.session.cache.slots int = 1000 0..
  Most incremental fetch sessions kept.
max.request.partition.size.limit int = 2000 1..
  Most partitions in one answer of DescribeTopicPartitions.
message.max.bytes int = 1048588 0.. cluster-wide high
  Largest batch that is accepted, as stored.
metadata.log.dir string = null high
  Directory of the metadata log; unset: the first log directory.
metadata.log.max.record.bytes.between.snapshots long = 20971520 1.. high
  Bytes of metadata records after which a snapshot is taken.
metadata.log.max.snapshot.interval.ms long = 3600000 0.. high
  Longest time between metadata snapshots while there are changes.
metadata.log.segment.bytes int = 1073741824 8388608.. high
  Largest size of a segment of the metadata log.
metadata.log.segment.ms long = 604800000 high
  Time after which a new segment of the metadata log begins.
metadata.max.idle.interval.ms int = 500 0.. low inert (an idle controller writes nothing)
  Time between no-op records of an idle controller; 0: none.
metadata.max.retention.bytes long = 104857600 high
  Size of metadata log and snapshots above which old ones are deleted.
metadata.max.retention.ms long = 604800000 high
  Time for which metadata log and snapshots are kept.
metric.reporters list = [org.apache.kafka.common.metrics.JmxReporter] cluster-wide low inert (no JMX metrics)
  Classes that report metrics.
metrics.num.samples int = 2 1.. low inert (no JMX metrics)
  Samples kept for each metric.
metrics.recording.level string = INFO low inert (no JMX metrics)
  Finest level of metrics that is recorded.
metrics.sample.window.ms long = 30000 1.. low inert (no JMX metrics)
  Length of a metric's sample.
min.insync.replicas int = 1 1.. cluster-wide high
  Replicas in sync that a write with acks=all needs.
node.id int 0.. high required ours 1
  Id of this node, unique in the cluster.
num.io.threads int = 8 1.. cluster-wide high inert (one event loop, no pools of threads)
  Threads that execute requests.
num.network.threads int = 3 1.. cluster-wide high inert (one event loop, no pools of threads)
  Threads that read and write sockets, per listener.
num.partitions int = 1 1..
  Partitions of a topic whose creator names no number.
num.recovery.threads.per.data.dir int = 2 1.. cluster-wide high inert (one thread recovers all logs)
  Threads per log directory for recovery at start and flushing at stop.
num.replica.alter.log.dirs.threads int = null high inert (one event loop, no pools of threads)
  Threads that move replicas between log directories.
num.replica.fetchers int = 1 1.. cluster-wide high
  Fetch connections to each leader that is followed.
offset.metadata.max.bytes int = 4096 high
  Longest metadata text of a committed offset.
offsets.commit.timeout.ms int = 5000 1.. high
  Longest wait of an offset commit for its replicas.
offsets.load.buffer.size int = 5242880 1.. high
  Bytes per read when the group coordinator loads a partition.
offsets.retention.check.interval.ms long = 600000 1.. high
  Time between searches for expired offsets.
offsets.retention.minutes int = 10080 1.. high
  Minutes that offsets of an empty group are kept.
offsets.topic.compression.codec int = 0 high
  Codec of the offsets topic as number; 0: none.
offsets.topic.num.partitions int = 50 1.. high
  Partitions of the offsets topic, fixed at its creation.
offsets.topic.replication.factor short = 3 1.. high ours 1
  Replicas of the offsets topic.
offsets.topic.segment.bytes int = 104857600 1.. high
  Segment size of the offsets topic.
principal.builder.class class = org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder per-broker inert (no Java classes are loaded)
  Class that makes a principal from a connection.
process.roles list {broker, controller} nonempty high required ours [broker, controller]
  Roles of this process: broker, controller or both.
producer.id.expiration.check.interval.ms int = 600000 1.. low internal
  Time between searches for expired producer ids.
producer.id.expiration.ms int = 86400000 1.. cluster-wide low
  State of an idle producer id is kept for so long.
producer.purgatory.purge.interval.requests int = 1000 inert (a delayed request is removed as soon as it completes)
  Finished waiting produces kept before a clean-up.
queued.max.request.bytes long = -1
  Bytes of requests in memory at which reading stops; -1: no limit but pykbroker's own.
queued.max.requests int = 500 1.. high inert (no queue: requests are handled as they are read)
  Requests in the queue at which reading stops.
quota.window.num int = 11 1.. low
  Samples kept for client quotas.
quota.window.size.seconds int = 1 1.. low
  Length of a sample for client quotas.
remote.fetch.max.wait.ms int = 500 1.. cluster-wide inert (no tiered storage)
  Longest wait of a fetch for tiered data.
remote.list.offsets.request.timeout.ms long = 30000 1.. cluster-wide inert (no tiered storage)
  Longest wait of ListOffsets for tiered data.
remote.log.index.file.cache.total.size.bytes long = 1073741824 1.. cluster-wide low inert (no tiered storage)
  Disk space for indexes fetched from remote storage.
remote.log.index.file.cache.ttl.ms long = 900000 -1.. low internal inert (no tiered storage)
  Unused indexes from remote storage are dropped after this; -1: never.
remote.log.manager.copier.thread.pool.size int = 10 1.. cluster-wide inert (no tiered storage)
  Threads that copy segments to remote storage.
remote.log.manager.copy.max.bytes.per.second long = max 1.. cluster-wide inert (no tiered storage)
  Limit of copying to remote storage.
remote.log.manager.copy.quota.window.num int = 11 1.. inert (no tiered storage)
  Samples kept for the limit on copying to remote storage.
remote.log.manager.copy.quota.window.size.seconds int = 1 1.. inert (no tiered storage)
  Length of a sample for the limit on copying to remote storage.
remote.log.manager.expiration.thread.pool.size int = 10 1.. cluster-wide inert (no tiered storage)
  Threads that delete expired segments from remote storage.
remote.log.manager.fetch.max.bytes.per.second long = max 1.. cluster-wide inert (no tiered storage)
  Limit of fetching from remote storage.
remote.log.manager.fetch.quota.window.num int = 11 1.. inert (no tiered storage)
  Samples kept for the limit on fetching from remote storage.
remote.log.manager.fetch.quota.window.size.seconds int = 1 1.. inert (no tiered storage)
  Length of a sample for the limit on fetching from remote storage.
remote.log.manager.follower.thread.pool.size int = 2 1.. cluster-wide inert (no tiered storage)
  Threads for follower work on tiered partitions.
remote.log.manager.task.interval.ms long = 30000 1.. low inert (no tiered storage)
  Time between rounds of tiering work.
remote.log.manager.task.retry.backoff.max.ms long = 30000 1.. low internal inert (no tiered storage)
  Longest wait between tries of tiering work.
remote.log.manager.task.retry.backoff.ms long = 500 1.. low internal inert (no tiered storage)
  First wait between tries of tiering work.
remote.log.manager.task.retry.jitter double = 0.2 0..0.5 low internal inert (no tiered storage)
  Random part of the wait between tries of tiering work.
remote.log.manager.thread.pool.size int = 2 1.. inert (no tiered storage)
  Threads for tiering work.
remote.log.metadata.custom.metadata.max.bytes int = 128 0.. low inert (no tiered storage)
  Largest custom metadata of a remote segment.
remote.log.metadata.manager.class.name string = org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager nonempty inert (no tiered storage)
  Class that keeps the metadata of remote segments.
remote.log.metadata.manager.class.path string = null inert (no tiered storage)
  Class path of the remote log metadata manager.
remote.log.metadata.manager.impl.prefix string = rlmm.config. nonempty inert (no tiered storage)
  Prefix of the settings passed to the remote log metadata manager.
remote.log.metadata.manager.listener.name string = null nonempty inert (no tiered storage)
  Listener by which the remote log metadata manager reaches brokers.
remote.log.reader.max.pending.tasks int = 100 1.. inert (no tiered storage)
  Most waiting reads from remote storage.
remote.log.reader.threads int = 10 1.. cluster-wide inert (no tiered storage)
  Threads that read from remote storage.
remote.log.storage.manager.class.name string = null nonempty inert (no tiered storage)
  Class that stores remote segments.
remote.log.storage.manager.class.path string = null inert (no tiered storage)
  Class path of the remote storage manager.
remote.log.storage.manager.impl.prefix string = rsm.config. nonempty inert (no tiered storage)
  Prefix of the settings passed to the remote storage manager.
remote.log.storage.system.enable boolean = false inert (no tiered storage)
  Whether tiered storage is on.
replica.fetch.backoff.ms int = 1000 0..
  Wait after a failed fetch of a follower.
replica.fetch.max.bytes int = 1048576 0..
  Bytes that a follower asks for, per partition.
replica.fetch.min.bytes int = 1 high
  Bytes for which a leader makes a follower wait.
replica.fetch.response.max.bytes int = 10485760 0..
  Bytes that a follower asks for, in all.
replica.fetch.wait.max.ms int = 500 high
  Longest wait of a follower's fetch.
replica.high.watermark.checkpoint.interval.ms long = 5000 high
  Time between writes of the high watermark checkpoint.
replica.lag.time.max.ms long = 30000 high
  A follower that has not caught up for so long leaves the ISR.
replica.selector.class string = null
  Class that picks the replica a consumer reads from.
replica.socket.receive.buffer.bytes int = 65536 high inert (the operating system chooses the size)
  Receive buffer of a follower's socket.
replica.socket.timeout.ms int = 30000 high
  Socket timeout of a follower.
replication.quota.window.num int = 11 1.. low
  Samples kept for replication quotas.
replication.quota.window.size.seconds int = 1 1.. low
  Length of a sample for replication quotas.
request.timeout.ms int = 30000 high
  Timeout of requests that the node sends.
sasl.client.callback.handler.class class = null inert (no Java classes are loaded)
  SASL callback handler of outgoing connections.
sasl.enabled.mechanisms list = [GSSAPI] per-broker
  SASL mechanisms that are offered.
sasl.jaas.config password = null per-broker inert (each mechanism of a listener has its own)
  JAAS login for SASL; read as data, never as code.
sasl.kerberos.kinit.cmd string = /usr/bin/kinit per-broker inert (no Kerberos)
  Path of the kinit program.
sasl.kerberos.min.time.before.relogin long = 60000 per-broker inert (no Kerberos)
  Least time between two Kerberos logins.
sasl.kerberos.principal.to.local.rules list = [DEFAULT] per-broker inert (no Kerberos)
  Rules that map Kerberos principals to short names.
sasl.kerberos.service.name string = null per-broker inert (no Kerberos)
  Kerberos principal name of the brokers.
sasl.kerberos.ticket.renew.jitter double = 0.05 per-broker inert (no Kerberos)
  Random part of the time of Kerberos renewal.
sasl.kerberos.ticket.renew.window.factor double = 0.8 per-broker inert (no Kerberos)
  Share of a Kerberos ticket's life after which it is renewed.
sasl.login.callback.handler.class class = null inert (no Java classes are loaded)
  SASL callback handler of logins.
sasl.login.class class = null inert (no Java classes are loaded)
  Class that logs in.
sasl.login.connect.timeout.ms int = null low inert (nodes authenticate with the credentials in their settings, which do not expire)
  Connect timeout of the login provider.
sasl.login.read.timeout.ms int = null low inert (nodes authenticate with the credentials in their settings, which do not expire)
  Read timeout of the login provider.
sasl.login.refresh.buffer.seconds short = 300 per-broker inert (nodes authenticate with the credentials in their settings, which do not expire)
  Seconds before its end at which a credential is refreshed at the latest.
sasl.login.refresh.min.period.seconds short = 60 per-broker inert (nodes authenticate with the credentials in their settings, which do not expire)
  Least seconds between refreshes of a credential.
sasl.login.refresh.window.factor double = 0.8 per-broker inert (nodes authenticate with the credentials in their settings, which do not expire)
  Share of a credential's life after which it is refreshed.
sasl.login.refresh.window.jitter double = 0.05 per-broker inert (nodes authenticate with the credentials in their settings, which do not expire)
  Random part of the time of refresh.
sasl.login.retry.backoff.max.ms long = 10000 low inert (nodes authenticate with the credentials in their settings, which do not expire)
  Longest wait between tries to log in.
sasl.login.retry.backoff.ms long = 100 low inert (nodes authenticate with the credentials in their settings, which do not expire)
  First wait between tries to log in.
sasl.mechanism.controller.protocol string = GSSAPI high
  SASL mechanism towards controllers.
sasl.mechanism.inter.broker.protocol string = GSSAPI per-broker
  SASL mechanism between brokers.
sasl.oauthbearer.allow.unverified.audience boolean = false
  Whether tokens are taken although no audience is expected of them.
sasl.oauthbearer.allow.unverified.issuer boolean = false
  Whether tokens are taken although no issuer is expected of them.
sasl.oauthbearer.assertion.algorithm string = RS256 {ES256, RS256}i inert (nodes log in to each other without OAuth)
  Signature algorithm of OAuth assertions.
sasl.oauthbearer.assertion.claim.aud string = null inert (nodes log in to each other without OAuth)
  Audience claim of OAuth assertions.
sasl.oauthbearer.assertion.claim.exp.seconds int = 300 0..86400 low inert (nodes log in to each other without OAuth)
  Seconds until an OAuth assertion expires.
sasl.oauthbearer.assertion.claim.iss string = null inert (nodes log in to each other without OAuth)
  Issuer claim of OAuth assertions.
sasl.oauthbearer.assertion.claim.jti.include boolean = false inert (nodes log in to each other without OAuth)
  Whether OAuth assertions carry a unique id.
sasl.oauthbearer.assertion.claim.nbf.seconds int = 60 0..3600 low inert (nodes log in to each other without OAuth)
  Seconds that an OAuth assertion is valid before its creation.
sasl.oauthbearer.assertion.claim.sub string = null inert (nodes log in to each other without OAuth)
  Subject claim of OAuth assertions.
sasl.oauthbearer.assertion.file string = null inert (nodes log in to each other without OAuth)
  File that holds a ready OAuth assertion.
sasl.oauthbearer.assertion.private.key.file string = null inert (nodes log in to each other without OAuth)
  File with the key that signs OAuth assertions.
sasl.oauthbearer.assertion.private.key.passphrase password = null inert (nodes log in to each other without OAuth)
  Passphrase of the key that signs OAuth assertions.
sasl.oauthbearer.assertion.template.file string = null inert (nodes log in to each other without OAuth)
  File with further headers and claims of OAuth assertions.
sasl.oauthbearer.client.credentials.client.id string = null inert (nodes log in to each other without OAuth)
  Client id for the OAuth client credentials grant.
sasl.oauthbearer.client.credentials.client.secret password = null inert (nodes log in to each other without OAuth)
  Client secret for the OAuth client credentials grant.
sasl.oauthbearer.clock.skew.seconds int = 30 low
  Tolerated difference of clocks when a token is checked.
sasl.oauthbearer.expected.audience list = [] high
  Audiences of which a token must name one.
sasl.oauthbearer.expected.issuer string = null high
  Issuer that a token must name.
sasl.oauthbearer.jwks.endpoint.refresh.ms long = 3600000 low
  Time between refreshes of the key set.
sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms long = 10000 low
  Longest wait between tries to load the key set.
sasl.oauthbearer.jwks.endpoint.retry.backoff.ms long = 100 low
  First wait between tries to load the key set.
sasl.oauthbearer.jwks.endpoint.url string = null
  URL of the key set that checks tokens.
sasl.oauthbearer.jwt.retriever.class class = org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever inert (no Java classes are loaded)
  Class that obtains tokens.
sasl.oauthbearer.jwt.validator.class class = org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator inert (no Java classes are loaded)
  Class that checks tokens.
sasl.oauthbearer.scope string = null inert (nodes log in to each other without OAuth)
  Scope asked for with a token.
sasl.oauthbearer.scope.claim.name string = scope low
  Claim of a token that holds the scope.
sasl.oauthbearer.sub.claim.name string = sub low
  Claim of a token that holds the subject.
sasl.oauthbearer.token.endpoint.url string = null inert (nodes log in to each other without OAuth)
  URL at which tokens are issued.
sasl.server.callback.handler.class class = null inert (no Java classes are loaded)
  SASL callback handler of incoming connections.
sasl.server.max.receive.size int = 524288
  Largest SASL message that is accepted before authentication.
security.inter.broker.protocol string = PLAINTEXT {PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL}
  Security protocol between brokers, if inter.broker.listener.name is not set.
security.providers string = null low inert (TLS uses OpenSSL instead of Java providers)
  Java security providers.
server.max.startup.time.ms long = max 0.. internal inert (the start has no time limit)
  A start that takes longer fails.
share.coordinator.append.linger.ms int = -1 -1..
  How long the share coordinator gathers records; -1: by load (pykbroker: not at all).
share.coordinator.cached.buffer.max.bytes int = 1048588 524288.. cluster-wide inert (no buffer is kept)
  Largest write buffer that the share coordinator keeps for reuse.
share.coordinator.cold.partition.snapshot.interval.ms int = 300000 1.. low internal
  Time after which idle share state is written as a snapshot.
share.coordinator.load.buffer.size int = 5242880 1.. high
  Bytes per read when the share coordinator loads a partition.
share.coordinator.snapshot.update.records.per.snapshot int = 500 0..500
  Update records between two snapshots of share state.
share.coordinator.state.topic.compression.codec int = 0 high
  Codec of the share state topic as number; 0: none.
share.coordinator.state.topic.min.isr short = 2 1.. high ours 1
  min.insync.replicas of the share state topic.
share.coordinator.state.topic.num.partitions int = 50 1.. high
  Partitions of the share state topic, fixed at its creation.
share.coordinator.state.topic.prune.interval.ms int = 300000 1.. low internal
  Time between deletions of superseded share state.
share.coordinator.state.topic.replication.factor short = 3 1.. high ours 1
  Replicas of the share state topic.
share.coordinator.state.topic.segment.bytes int = 104857600 1.. high
  Segment size of the share state topic.
share.coordinator.threads int = 1 1.. inert (one event loop, no pools of threads)
  Threads of the share coordinator.
share.coordinator.write.timeout.ms int = 5000 1.. high
  Longest wait of a write of share state for its replicas.
share.fetch.purgatory.purge.interval.requests int = 1000 inert (a delayed request is removed as soon as it completes)
  Finished waiting share fetches kept before a clean-up.
socket.connection.setup.timeout.max.ms long = 30000
  Longest wait for an outgoing connection after repeated failures.
socket.connection.setup.timeout.ms long = 10000
  First wait for an outgoing connection.
socket.listen.backlog.size int = 50 1..
  Connections that may wait to be accepted.
socket.receive.buffer.bytes int = 102400 high
  Receive buffer of client sockets; -1, and in pykbroker the default too: as the system sizes it.
socket.request.max.bytes int = 104857600 1.. high
  Largest request that is read.
socket.send.buffer.bytes int = 102400 high
  Send buffer of client sockets; -1, and in pykbroker the default too: as the system sizes it.
ssl.allow.dn.changes boolean = false low
  Whether a new certificate may carry another distinguished name.
ssl.allow.san.changes boolean = false low
  Whether a new certificate may carry other alternative names.
ssl.cipher.suites list = [] per-broker
  Cipher suites that may be used; empty: all of the library.
ssl.client.auth string = none {required, requested, none} per-broker
  Whether clients must, may or need not show a certificate; one of an unknown authority is refused in any case but none.
ssl.enabled.protocols list = [TLSv1.2, TLSv1.3] per-broker
  TLS versions that are offered.
ssl.endpoint.identification.algorithm string = https per-broker low
  How a server's name is compared with its certificate; empty: not at all.
ssl.engine.factory.class class = null per-broker low inert (no Java classes are loaded)
  Class that makes TLS engines.
ssl.key.password password = null per-broker
  Password of the private key.
ssl.keymanager.algorithm string = SunX509 per-broker inert (TLS uses OpenSSL instead of Java providers)
  Algorithm of the Java key manager.
ssl.keystore.certificate.chain password = null per-broker
  Certificate chain as PEM text.
ssl.keystore.key password = null per-broker
  Private key as PEM text.
ssl.keystore.location string = null per-broker
  File with certificate and private key.
ssl.keystore.password password = null per-broker
  Password of the key store.
ssl.keystore.type string = JKS per-broker
  Format of the key store.
ssl.principal.mapping.rules string = DEFAULT low
  Rules that map a certificate's name to a principal.
ssl.protocol string = TLSv1.3 per-broker inert (ssl.enabled.protocols counts)
  TLS protocol of the context.
ssl.provider string = null per-broker inert (TLS uses OpenSSL instead of Java providers)
  Java security provider for TLS.
ssl.secure.random.implementation string = null per-broker low inert (TLS uses OpenSSL instead of Java providers)
  Source of random numbers for TLS.
ssl.trustmanager.algorithm string = PKIX per-broker inert (TLS uses OpenSSL instead of Java providers)
  Algorithm of the Java trust manager.
ssl.truststore.certificates password = null per-broker
  Trusted certificates as PEM text.
ssl.truststore.location string = null per-broker
  File with trusted certificates.
ssl.truststore.password password = null per-broker
  Password of the trust store.
ssl.truststore.type string = JKS per-broker
  Format of the trust store.
telemetry.max.bytes int = 1048576 1.. low
  Largest telemetry push of a client, decompressed.
transaction.abort.timed.out.transaction.cleanup.interval.ms int = 10000 1.. low
  Time between searches for transactions that timed out.
transaction.max.timeout.ms int = 900000 1.. high
  Largest transaction timeout a producer may ask for.
transaction.partition.verification.enable boolean = true cluster-wide low
  Whether a transactional write is checked against the coordinator first.
transaction.remove.expired.transaction.cleanup.interval.ms int = 3600000 1.. low
  Time between searches for expired transactional ids.
transaction.state.log.load.buffer.size int = 5242880 1.. high
  Bytes per read when the transaction coordinator loads a partition.
transaction.state.log.min.isr int = 2 1.. high ours 1
  min.insync.replicas of the transaction topic.
transaction.state.log.num.partitions int = 50 1.. high
  Partitions of the transaction topic, fixed at its creation.
transaction.state.log.replication.factor short = 3 1.. high ours 1
  Replicas of the transaction topic.
transaction.state.log.segment.bytes int = 104857600 1.. high
  Segment size of the transaction topic.
transaction.two.phase.commit.enable boolean = false low
  Whether transactions of external two-phase commits are accepted.
transactional.id.expiration.ms int = 604800000 1.. high
  State of an idle transactional id is kept for so long.
unclean.leader.election.enable boolean = false cluster-wide high
  Whether a replica that is not in sync may become leader when no other is left.
unclean.leader.election.interval.ms long = 300000 1.. internal
  Time between searches for partitions that need an unclean election.
unstable.api.versions.enable boolean = false high internal
  Whether API versions still in development are offered.
unstable.feature.versions.enable boolean = false high internal
  Whether feature versions still in development are allowed.
