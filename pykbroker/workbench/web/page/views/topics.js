// Topics: one page of the list, which the broker filters and sorts.

import { h } from "../lib/dom.js";
import { bytes, count, counted, number, rate, topicCount } from "../lib/format.js";
import { changeMatching } from "../lib/matching.js";
import { button, choice, empty, facts, filter, groupLink, pager, table, topicLink } from "../lib/parts.js";
import { createTopic, some } from "./topic/manage.js";

const ORDERS = [["", "Sort by name"], ["readable", "Sort by records"],
  ...["size", "rate", "partitions"].map((one) => [one, `Sort by ${one}`])];
const unseen = ({ absent }) => absent > 0 && h("span.red", ` ${count(absent, "partition")} without a reachable leader`);
const COLUMNS = [
  ["Topic", (topic) => [topicLink(topic.name), unseen(topic)], "wide"],
  ["Partitions", (topic) => number(topic.partitions), "n hide"],
  ["Records", (topic) => topicCount(topic.readable, topic.absent, counted), "n"],
  ["Size", (topic) => bytes(topic.size), "n"],
  ["Produce rate", (topic) => h("span", { class: !topic.rate && "dim" }, rate(topic.rate)), "n"],
  ["Consumer groups", (topic) => some(topic.readers, groupLink) || h("span.dim", "none"), "wide hide"],
];
const DELETING = {
  noun: "topic",
  action: "Delete",
  done: "Deleted",
  path: "topics/delete",
  effect: "All records and committed offsets will be permanently deleted.",
  columns: [["Records", (topic) => counted(topic.readable), "n"]],
  uncounted: "The page cannot reach every broker, so these topics may have more records than it shows.",
};
const EMPTYING = {
  ...DELETING,
  action: "Empty",
  done: "Emptied",
  path: "topics/empty",
  effect: "All records will be permanently deleted. Configs and committed offsets are kept.",
  warnings: (topic) => topic.warnings,
};

export default function (view) {
  view.every(2, async () => {
    const { match, skip, sort, internal } = view.query;
    const { total, topics } = await view.get("topics/list", { match, skip, sort, internal });
    const nothing = match || total ? "No topic matches the filter." : "No topics yet. Create one, or start a producer.";
    view.show(
      h("h1", "Topics"),
      facts(count(total, "topic")),
      h("div.tools",
        filter(view, "match", "Topic name"),
        choice(view, "sort", "Order", ORDERS),
        choice(view, "internal", "Internal topics", [["", "Hide internal topics"], ["true", "Show internal topics"]]),
        button("Empty by pattern", () => changeMatching(view, EMPTYING, topics), { class: "push" }),
        button("Delete by pattern", () => changeMatching(view, DELETING, topics)),
        button("Create topic", () => createTopic(view), { class: "main" })),
      topics.length ? table("Topics", COLUMNS, topics, { key: (topic) => topic.name }) : empty(nothing),
      pager(view, total));
  });
}
