// The Groups view: each group's topics and lag.

import { h } from "../lib/dom.js";
import { count, counted, number, estimatedRate } from "../lib/format.js";
import { changeMatching } from "../lib/matching.js";
import { button, choice, commas, empty, filter, groupLink, pager, table, topicLink } from "../lib/parts.js";
import { members, status } from "./group/words.js";

const KINDS = [["", "All types"], ...["classic", "consumer", "share", "streams"].map((kind) => [kind, kind])];
const COLUMNS = [
  ["Group", (group) => groupLink(group.name), "wide"],
  ["Status", status],
  ["Topics", topicsOf, "wide hide"],
  ["Members", members, "hide"],
  ["Type", (group) => group.type, "dim hide"],
  ["State", (group) => group.state, "dim hide"],
  ["Consume rate", (group) => estimatedRate(group.rate), "n hide"],
  ["Lag", lag, "n"],
];

const DELETING = {
  noun: "group",
  action: "Delete",
  done: "Deleted",
  path: "groups/delete",
  effect: "Committed offsets will be deleted. Topics and records are kept.",
  columns: [["Members", (group) => number(group.members), "n"]],
  obstacle: ({ name, members, obstacle }) => (members > 0
    ? `${name} has ${count(members, "member")}. Stop its consumers first.`
    : obstacle && `${name} cannot be deleted, because ${obstacle}`),
};

function lag({ unread, unknown_partitions: unknown }) {
  if (!unread) return "unknown";
  if (!unknown) return counted(unread);
  return unread.is_exact ? `at least ${counted(unread)}` : `${counted(unread)}, unknown in ${count(unknown, "partition")}`;
}

export function topicsOf(group) {
  const former = group.former_topics.length > 0 && [", ", formerTopics(group)];
  return [links(Object.keys(group.topics), group.topic_count), former];
}

// A group's lag includes the topics that its members no longer read.
export const formerTopics = ({ former_topics: names }) => ["formerly ", links(names, names.length)];

const links = (names, all) => [commas(names.slice(0, 3).map(topicLink)), all > 3 && ` and ${number(all - 3)} more`];

export default function (view) {
  view.every(1, async () => {
    const { match, kind, skip } = view.query;
    const { total, groups } = await view.get("groups", { match, kind, skip });
    const nothing = match || kind || total
      ? "No group matches the filter."
      : ["No groups yet. Consumers with the same group.id share the partitions of a topic. Start one with ",
        h("code", "pykbroker consume TOPIC --group NAME"), "."];
    view.show(
      h("h1", "Groups"),
      h("div.tools",
        filter(view, "match", "Group name"),
        choice(view, "kind", "Group type", KINDS),
        button("Delete by pattern", () => changeMatching(view, DELETING, groups), { class: "push" })),
      groups.length ? table("Groups", COLUMNS, groups, { key: (group) => group.name }) : empty(nothing),
      pager(view, total));
  });
}
