// Describes a group's health, as a short label and as a sentence.

import { h } from "../../lib/dom.js";
import { about, count, counted, rate, recordCount } from "../../lib/format.js";

const RULES = {
  starts_at_end: "gets nothing",
  unknown_topic: "gets nothing",
  idle_member: "a member gets nothing",
  missed_records: "missed records",
  stuck_record: "stuck on a record",
  stalled_member: "a member hangs",
  no_commits: "never commits",
};

export const ruleWords = ([rule]) => RULES[rule] ?? rule.replaceAll("_", " ");

export const isFailing = (group) => health(group)[0] === "red";

export function status(group) {
  const [colour, words] = group.rules.length && !isFailing(group) ? ["red", ruleWords(group.rules)] : health(group);
  return h(`span.${colour}`, words);
}

function health(group) {
  const behind = group.unread && `${counted(group.unread, about)} behind`;
  return {
    keeps_up: ["green", "keeps up"],
    behind: ["amber", behind],
    catches_up: ["amber", `catches up, ${behind}`],
    falls_behind: ["red", `too slow, ${behind}`],
    stuck: ["red", `stuck, ${behind}`],
    past_end: ["red", "offset past the end"],
    no_topic: ["red", "gets nothing"],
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
  if (detail.coordinator == null) return "Its coordinator is down. Until another broker takes over, this view is old.";
  if (protocol !== "consumer") return `Its members share work by the protocol ${protocol}, which has no offsets.`;
  const isEmptied = partitions.length === detail.total && partitions.some((row) => row.end) &&
    partitions.every((row) => row.end != null && row.start === row.end);
  return [
    isEmptied && !isFailing(group) ? "There is nothing to read: all records have been deleted." : progress(group),
    group.lag != null && group.unknown_partitions && group.health !== "unknown" &&
      `Its lag is unknown in ${count(group.unknown_partitions, "partition")} without an offset or a leader.`,
    missing.length && `Create ${missing.slice(0, 3).join(", ")}, which it asks for, or correct the name.`,
    group.idle_members && !missing.length && group.type !== "share" &&
      `There is no partition for ${count(group.idle_members, "member")}: ` +
      "only one member of a group reads each partition.",
    deleted && `Retention or a client has deleted ${count(deleted, "record")} that it had not committed.`,
    /Rebalance|Reconciling|Assigning/.test(group.state) && "Its partitions are being handed out anew.",
  ].filter(Boolean).join(" ");
}

export function progress(group) {
  const [records, growth] = [group.unread && recordCount(group.unread), rate(Math.abs(group.growth))];
  return {
    keeps_up: group.rate
      ? `It keeps up, and reads ${rate(group.rate).replace("/s", " records a second")}.`
      : `It is ${group.lag ? `${records} from` : "at"} the end, and nothing new arrives. ` +
        "It does not get the records before its offsets.",
    behind: `It is ${records} behind.`,
    catches_up: `It is ${records} behind, and catches up by ${growth}.`,
    falls_behind: `Records come faster than it reads: it is ${records} behind, and that grows by ${growth}.`,
    stuck: `It is ${records} behind, and where records wait longest it has committed nothing for 45 s or more.`,
    past_end: "An offset lies past the end of its partition, so the group skips what is there. Set its offsets back.",
    no_topic: "It gets nothing, because its topic does not exist.",
    no_offsets: group.type === "share"
      ? "It has no start offsets yet. The group's share.auto.offset.reset decides where it begins."
      : "It has committed no offset, so its lag is unknown. Its consumers' auto.offset.reset decides where they begin.",
    stopped: `No member is running.${group.lag ? ` The next one will find ${records} to read.` : ""}`,
    piles_up: `No member is running while records keep coming. It is ${records} behind, ` +
      "and goes on where it stopped when a member starts.",
    unknown: "Its whole lag is unknown, because a partition has no leader among this page's brokers.",
  }[group.health];
}
