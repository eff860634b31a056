"""The rule for which changes of a topic's configs delete records. `pykbroker apply` and the page share it."""

from math import inf

from pykbroker.broker.config.topic_config import TopicConfig

POLICY = "cleanup.policy"


def deleting_configs(before: TopicConfig, after: TopicConfig, age_ms: float = inf, size: float = inf) -> list[str]:
    """Returns the configs with which `after` keeps less than `before` of a partition of that age and size."""
    gained = set(after.cleanup_policy) - set(before.cleanup_policy)
    names = []
    for name, policy, old, new, reached in (
        ("retention.ms", "delete", before.retention_ms, after.retention_ms, age_ms),
        ("retention.bytes", "delete", before.retention_bytes, after.retention_bytes, size),
        ("min.compaction.lag.ms", "compact", before.min_compaction_lag_ms, after.min_compaction_lag_ms, age_ms),
        ("delete.retention.ms", "compact", before.delete_retention_ms, after.delete_retention_ms, age_ms),
    ):
        if policy not in after.cleanup_policy or not 0 <= new < reached:
            continue
        if policy == "delete" and policy in gained:
            names += [POLICY, name]
        elif old < 0 or new < old:
            names.append(name)
    if "compact" in gained:
        names.insert(0, POLICY)
    return list(dict.fromkeys(names))
