# What a group can be told; behind `<` the broker configs it falls back to (GroupConfig). Notation: README.md here.

config group

consumer.assignment.interval.ms int = 1000 0.. < group.consumer.assignment.interval.ms
  Least time between assignments of the consumer group.
consumer.assignor.offload.enable boolean = true internal inert (one event loop, no pools of threads) < group.consumer.assignor.offload.enable
  Whether the consumer group is assigned in a background thread.
consumer.heartbeat.interval.ms int = 5000 1.. < group.consumer.heartbeat.interval.ms
  Heartbeat interval told to members of the consumer group.
consumer.session.timeout.ms int = 45000 1.. < group.consumer.session.timeout.ms
  A member of the consumer group silent for so long is removed.
errors.deadletterqueue.copy.record.enable boolean = false
  Whether the dead-letter topic gets key and value of the record too.
errors.deadletterqueue.topic.name string = ""
  Topic for the records that the share group could not process; empty: none.
share.assignment.interval.ms int = 1000 0.. < group.share.assignment.interval.ms
  Least time between assignments of the share group.
share.assignor.offload.enable boolean = true internal inert (one event loop, no pools of threads) < group.share.assignor.offload.enable
  Whether the share group is assigned in a background thread.
share.auto.offset.reset string = latest @auto-offset-reset
  Where a share group without state begins: latest, earliest or a duration back.
share.delivery.count.limit int = 5 2.. < group.share.delivery.count.limit
  How often a record is delivered before it is archived.
share.heartbeat.interval.ms int = 5000 1.. < group.share.heartbeat.interval.ms
  Heartbeat interval told to members of the share group.
share.isolation.level string = read_uncommitted {read_committed, read_uncommitted}
  Whether records of open and aborted transactions are delivered.
share.partition.max.record.locks int = 2000 100.. < group.share.partition.max.record.locks
  Most records of a share partition that are in flight at once.
share.record.lock.duration.ms int = 30000 1000.. < group.share.record.lock.duration.ms
  How long an acquired record stays locked for its consumer.
share.renew.acknowledge.enable boolean = true
  Whether a consumer may renew the lock of a record.
share.session.timeout.ms int = 45000 1.. < group.share.session.timeout.ms
  A member of the share group silent for so long is removed.
streams.acceptable.recovery.lag long = 10000 0.. internal < group.streams.acceptable.recovery.lag
  A task that lags no further behind may become active on its new member.
streams.assignment.interval.ms int = 1000 0.. < group.streams.assignment.interval.ms
  Least time between assignments of the streams group.
streams.assignor.name string = null < group.streams.assignors
  Assignor of the streams group; unset: the broker's first.
streams.assignor.offload.enable boolean = true internal inert (one event loop, no pools of threads) < group.streams.assignor.offload.enable
  Whether the streams group is assigned in a background thread.
streams.heartbeat.interval.ms int = 5000 1.. < group.streams.heartbeat.interval.ms
  Heartbeat interval told to members of the streams group.
streams.initial.rebalance.delay.ms int = 3000 0.. < group.streams.initial.rebalance.delay.ms
  Wait for further members before the first assignment.
streams.num.standby.replicas int = 0 0.. < group.streams.num.standby.replicas
  Standby replicas of each task.
streams.num.warmup.replicas int = 2 0.. internal inert (the sticky assignor creates no warm-up replicas) < group.streams.num.warmup.replicas
  Most tasks of the streams group that warm up on their next member at once.
streams.rack.aware.assignment.tags list = [] low < group.streams.rack.aware.assignment.tags
  Client tags over which the standby replicas of a task are spread.
streams.session.timeout.ms int = 45000 1.. < group.streams.session.timeout.ms
  A member of the streams group silent for so long is removed.
streams.task.offset.interval.ms int = 60000 1.. internal < group.streams.task.offset.interval.ms
  How often members of the streams group are asked for the offsets of their tasks.
