// The view of one group: its health, lag, members and offsets.

import { h, prose } from "../lib/dom.js";
import { counted, number } from "../lib/format.js";
import { button, clientLink, commas, empty, facts, href, pager, table, topicLink } from "../lib/parts.js";
import { getEvents, sentences } from "../lib/sentences.js";
import { deleteGroup, deleteOffsets, resetOffsets, shiftOffsets } from "./group/changes.js";
import { chart } from "./group/chart.js";
import { members, sentence, status } from "./group/words.js";
import { topicsOf } from "./groups.js";

export default function (view) {
  const { name = "" } = view.query;
  if (!name) return location.replace("#groups");
  view.every(1.5, async () => {
    try {
      const asked = [view.get("groups/detail", { name, skip: view.query.skip }), getEvents(view)];
      view.show(h("h1", name), content(view, ...(await Promise.all(asked))));
    } catch (error) {
      if (error.status !== 409) throw error;
      view.show(h("h1", name), empty(prose(error.message), " ", h("a", { href: "#groups" }, "All groups")));
    }
  });
}

function content(view, detail, events) {
  const group = detail.summary;
  const isOfMember = (event) => detail.members.some((member) => member.client === event.client) &&
    (!event.topic || Object.hasOwn(group.topics, event.topic));
  const own = events.filter((event) => (event.group ? event.group === group.name : isOfMember(event)));
  const [open, over] = [own.filter((event) => !event.ended), own.filter((event) => event.ended)];
  const section = (title, rows, make) => rows.length > 0 && h("section", { key: title }, h("h2", title), make());
  return [
    facts(
      status(group),
      group.topic_count && ["reads ", topicsOf(group)],
      members(group),
      [`${group.type} group, `, h("b", group.state)],
      detail.assignor && ["assignor ", h("b", detail.assignor)],
      [group.type === "classic" ? "generation " : "epoch ", h("b", detail.epoch)],
      detail.coordinator != null && ["coordinator ", h("b", `broker ${detail.coordinator}`)]),
    h("p.say", sentence(detail)),
    open.length > 0 && sentences(open, 10),
    h("div.tools",
      button("Reset offsets", () => resetOffsets(view, detail)),
      button("Shift offsets", () => shiftOffsets(view, detail)),
      group.topic_count > 0 && button("Delete offsets", () => deleteOffsets(view, detail)),
      !group.members && button("Delete group", () => deleteGroup(view, group.name))),
    chart(detail),
    section("Members", detail.members, () => memberTable(detail)),
    section("Partitions", detail.partitions, () => [
      partitionTable(detail),
      group.lag > 0 && h("p.dim", "Click a lag to see the records that the group reads next."),
    ]),
    pager(view, detail.total),
    section("Topology", detail.topology, () => topologyTable(detail.topology)),
    section("Earlier problems", over, () => sentences(over, 5)),
  ];
}

function memberTable({ members, summary: group }) {
  const consumes = ({ partitions }) => {
    const rows = Object.entries(partitions).map(([topic, all]) =>
      h("div", topicLink(topic), `-${all.join(`, ${topic}-`)}`));
    return rows.length ? rows : h(group.idle_members ? "b.red" : "span.dim", "no partition");
  };
  const tasks = (member) =>
    Object.entries(member.tasks).map(([role, all]) => all.length > 0 && h("div", `${role} ${all.join(", ")}`));
  const columns = [
    ["Client", (member) => clientLink(member.client), "wide"],
    ["Assigned partitions", consumes, "wide"],
    group.type === "streams" && ["Tasks", tasks, "wide"],
    ["Host", (member) => member.host, "dim hide"],
    ["Member id", (member) => h("code", member.id), "wide dim hide"],
  ];
  return [
    table("Members", columns.filter(Boolean), members, { key: (member) => member.id }),
    group.members > members.length && h("p.dim", `and ${number(group.members - members.length)} more`),
  ];
}

function partitionTable({ partitions, summary: group }) {
  return table("Partitions", [
    ["Partition", (row) => [topicLink(row.topic), `-${row.partition}`], "wide"],
    ["Start offset", (row) => number(row.start), "n hide"],
    [group.type === "share" ? "Share start offset" : "Committed offset", (row) => number(row.offset), "n hide"],
    ["End offset", (row) => number(row.end), "n hide"],
    ["Lag", (row) => [lagLink(row), remark(row, group)], "n"],
    ["Assigned to", (row) => (row.clients.length ? commas(row.clients.map(clientLink)) : "no member"), "wide hide"],
  ], partitions, { key: (row) => `${row.topic} ${row.partition}` });
}

// Links to the records that the group reads next.
function lagLink({ topic: name, partition, offset: at, lag, unread }) {
  if (at == null || !(lag > 0)) return number(lag);
  const title = "Show the records that the group reads next";
  return h("a", { href: href("topic", { name, partition, at }), title }, counted(unread));
}

function remark({ start, offset, end }, group) {
  if (end == null) return h("div.red", "no leader");
  if (offset != null && offset < start) return h("div.red", `${number(start - offset)} already deleted`);
  return offset > end && group.health === "past_end" && h("div.red", "past the end");
}

function topologyTable(topology) {
  const topics = (field) => (part) => commas(part[field].map(topicLink));
  return table("Topology", [
    ["Subtopology", (part) => part.id],
    ["Source topics", topics("sources"), "wide"],
    ["Repartition sink topics", topics("repartition_sinks"), "wide"],
    ["Changelog topics", topics("changelogs"), "wide"],
  ], topology);
}
