// Describes a group's health, as a short label and as a sentence.

import { h } from "../../lib/dom.js";
import { about, count, counted, recordCount, recordsPerSecond } from "../../lib/format.js";

// Labels for the rules whose name alone does not describe the problem.
const RULES = {
  starts_at_end: "skipped older records",
  idle_member: "member without partitions",
  stuck_record: "stuck on a record",
  no_commits: "never commits",
  unnoticed_topic: "has not noticed a new topic or partition",
  open_transaction: "blocked by a transaction",
  dead_member: "member exited without leaving",
  offset_beyond_end: "offset past the end",
  earlier_cluster: "uses ids of an earlier cluster",
  slow_poll: "polls too rarely",
  fetch_waits: "delayed by fetch.min.bytes",
  other_login: "SASL mismatch",
  wrong_password: "authentication failed",
  too_large: "batch too large",
  below_min_isr: "too few in-sync replicas",
  expired_on_arrival: "records older than retention",
  timestamp_unit: "wrong timestamp unit",
  schema_hazard: "risky schema change",
  one_partition: "hot partition",
  split_key: "one key in several partitions",
  producer_per_record: "new connection per record",
};

export const ruleWords = ([rule]) => RULES[rule] ?? rule.replaceAll("_", " ");

export const isFailing = (group) => health(group)[0] === "red";

export function status(group) {
  const [colour, words] = group.rules.length && !isFailing(group) ? ["red", ruleWords(group.rules)] : health(group);
  return h("span", { class: colour }, words);
}

function health(group) {
  const behind = group.unread && `lag ${counted(group.unread, about)}`;
  return {
    // Between two commits, a blocked consumer looks like a healthy one, so only the lag is stated.
    keeps_up: group.lag || group.rate ? [null, behind] : ["green", "caught up"],
    behind: ["amber", behind],
    catches_up: ["amber", `catching up, ${behind}`],
    falls_behind: ["red", `falling behind, ${behind}`],
    stuck: ["red", `stuck, ${behind}`],
    past_end: ["red", "offset past the end"],
    no_topic: ["red", "unknown topic"],
    no_offsets: ["dim", "no offsets"],
    stopped: ["dim", group.lag ? `stopped, ${behind}` : "stopped"],
    piles_up: ["red", `stopped, ${behind}`],
    unknown: ["amber", "lag unknown"],
  }[group.health];
}

export function members({ members, idle_members: idle }) {
  return [members ? count(members, "member") : "no members", idle > 0 && h("span.amber", `, ${idle} idle`)];
}

export function sentence(detail) {
  const { summary: group, missing, deleted, partitions, protocol } = detail;
  if (detail.coordinator == null) return "The group's coordinator is down, so this view may be out of date.";
  if (protocol !== "consumer") return `The group uses the protocol type ${protocol}, which has no offsets.`;
  const isEmptied = partitions.length === detail.total && partitions.some((row) => row.end) &&
    partitions.every((row) => row.end != null && row.start === row.end);
  return [
    isEmptied && !isFailing(group) ? "There is nothing to read: all records have been deleted." : progress(group),
    group.lag != null && group.unknown_partitions && group.health !== "unknown" &&
      `Its lag is unknown in ${count(group.unknown_partitions, "partition")} without an offset or a leader.`,
    missing.length && `Create ${missing.slice(0, 3).join(", ")}, or correct the subscription.`,
    group.idle_members && !missing.length && group.type !== "share" &&
      `There is no partition for ${count(group.idle_members, "member")}: ` +
      "only one member of a group reads each partition.",
    deleted && `Retention or a client has deleted ${count(deleted, "record")} that the group had not committed.`,
    /Rebalance|Reconciling|Assigning/.test(group.state) && "The group is rebalancing.",
  ].filter(Boolean).join(" ");
}

export function progress(group) {
  const records = group.unread && recordCount(group.unread);
  const recordsPerOffset = group.lag ? (group.unread.records + group.unread.held_back) / group.lag : 1;
  const growth = `≈ ${recordsPerSecond(Math.abs(group.growth) * recordsPerOffset)}`;
  const isDone = !group.lag && !group.unread?.held_back && !group.rules.length;
  return {
    keeps_up: group.rate
      ? `The group's lag is ${records}. It is normal for lag to rise between commits. ` +
        "If the commits stop, this page reports that after about 45 s."
      : `The group is ${group.lag ? `${records} from` : "at"} the end, and no new records are arriving.` +
        (isDone ? " To read earlier records, reset its offsets." : ""),
    behind: `The group is ${records} behind.`,
    catches_up: `The group is ${records} behind, and is catching up by ${growth}.`,
    falls_behind: `The group is ${records} behind, and its lag is growing by ${growth}.`,
    stuck: `The group is ${records} behind, and has not committed for at least 45 s in the partitions that lag.`,
    past_end: "A committed offset is past the end of its partition, so the group skips records. Reset its offsets.",
    no_topic: "The group receives nothing, because it subscribes to no existing topic.",
    no_offsets: group.type === "share"
      ? "The group has no start offsets yet. Its share.auto.offset.reset decides where it starts."
      : "The group has no committed offsets, so its lag is unknown. " +
        "auto.offset.reset decides where its consumers start.",
    stopped: `The group has no active members.${group.lag ? ` It is ${records} behind.` : ""}`,
    piles_up: `The group has no active members, but records keep arriving. It is ${records} behind, ` +
      "and resumes from its offsets when a consumer starts.",
    unknown: "The total lag is unknown, because this page cannot reach the leader of a partition.",
  }[group.health];
}
