// Transactions: each transactional id, and the partitions where an open transaction holds consumers back.

import { h } from "../lib/dom.js";
import { count, counted, duration, number, plural, recordCount } from "../lib/format.js";
import { commas, empty, filter, groupLink, pager, table, topicLink } from "../lib/parts.js";

export default function (view) {
  view.show(h("h1", "Transactions"));
  view.every(2, async () => {
    const { match, skip } = view.query;
    const { total, transactions, held, held_total } = await view.get("transactions", { match, skip });
    const nothing = match
      ? "No transactional id matches the filter."
      : ["No transactions yet. A producer with a ", h("code", "transactional.id"), " appears here when it starts."];
    view.show(
      h("h1", "Transactions"),
      h("div.tools", filter(view, "match", "Id or state"), h("span.dim", count(total, "transactional id"))),
      total ? list(transactions) : empty(nothing),
      pager(view, total),
      held.length > 0 && heldBack(held, held_total));
  });
}

const list = (transactions) => table("Transactions", [
  ["Transactional id", (one) => one.id, "wide"],
  ["State", (one) => h(one.age_ms == null ? "span.dim" : "b", one.state)],
  ["Open for", age],
  ["Blocks", blocked, "hide"],
  ["Partitions", partitions, "wide hide"],
  ["Producer id", (one) => one.producer_id, "n hide"],
  ["Epoch", (one) => one.epoch, "n hide"],
  ["Coordinator broker", (one) => one.coordinator, "n hide"],
], transactions, { key: (one) => one.id });

function blocked({ blocks, groups }) {
  const records = blocks.records > 0 && recordCount(blocks);
  if (!groups.length) return records || "–";
  return [records && `${records}, and `, `new consumers of ${plural(groups.length, "group")} `,
    commas(groups.map((name) => groupLink(name)))];
}

function age({ age_ms, timeout_ms }) {
  if (age_ms == null) return "–";
  if (timeout_ms == null) return `${duration(age_ms)}, no timeout`;
  return h("span", { class: age_ms > timeout_ms / 2 && "amber" },
    `${duration(age_ms)} (timeout ${duration(timeout_ms)})`);
}

function partitions({ partitions, partition_count }) {
  const more = partition_count - partitions.length;
  return [commas(partitions.map(place)), more > 0 && ` and ${number(more)} more`];
}

const place = (one) => [topicLink(one.topic), `-${one.partition}`];

const heldBack = (held, total) => [
  h("p.say", "Consumers with ", h("code", "read_committed"), " stop where the oldest open transaction begins. ",
    "It blocks the later records of all producers until it commits, aborts or times out."),
  table("Blocked partitions", [
    ["Partition", place],
    ["Blocked by", (one) => one.transaction ?? `producer ${one.producer_id}`, "wide"],
    ["From offset", (one) => number(one.offset), "n hide"],
    ["Records", (one) => counted(one.records), "n"],
  ], held, { key: (one) => `${one.topic} ${one.partition}` }),
  total > held.length && h("p.dim", `These are the ${held.length} of ${number(total)} partitions with the most records.`),
];
