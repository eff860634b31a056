// The view of one topic: its totals, problems, partitions, configs and records.

import { h } from "../lib/dom.js";
import { bytes, count, duration, number, plural, recordsPerSecond, topicCount } from "../lib/format.js";
import {
  actionButton, button, clientLink, commas, empty, facts, groupLink, href, pager, subjectLink, table, topicLink,
} from "../lib/parts.js";
import { getEvents, sentences } from "../lib/sentences.js";
import { Finder } from "./topic/finder.js";
import {
  UNCOUNTED, addPartitions, createTopic, deleteTopic, editConfigs, emptyTopic, isPartial, some,
} from "./topic/manage.js";
import { produce, produceFile } from "./topic/produce.js";
import { records } from "./topic/records.js";

const inSync = ({ isr, replicas }) =>
  [isr.join(", "), isr.length < replicas.length && h("span.red", " (under-replicated)")];
const PARTITIONS = [
  ["Partition", (one) => one.partition, "n"],
  ["Leader", (one) => one.leader ?? h("span.red", "none"), "n"],
  ["Replicas", (one) => one.replicas.join(", "), "n hide"],
  ["In-sync replicas", inSync, "n"],
  ["Start offset", (one) => number(one.start), "n"],
  ["End offset", (one) => number(one.end), "n"],
  ["Size", (one) => (one.size == null ? "–" : bytes(one.size)), "n"],
];
const CONFIGS = [
  ["Config", (one) => one.name, "mono"],
  ["Value", (one) => one.value, "mono wide"],
  ["Source", (one) => (one.is_own ? "topic config" : "broker config")],
];

export default function (view) {
  const { name } = view.query;
  if (!name) return location.replace(href("topics"));
  const finder = new Finder(view, draw);
  let [topic, near, events, subjects] = [null, [], [], []];

  function draw() {
    const title = h("h1", name);
    const told = events.length > 0 && sentences(events, 5);
    if (!topic) return view.show(title, missing(view, near), told);
    view.show(
      h("div.topic-head.tools", title, !topic.is_internal && [
        button("Produce", () => produce(view, topic), { class: "push main" }),
        button("Produce from a file", () => produceFile(view, topic)),
        button("Edit configs", () => editConfigs(view, topic)),
        button("Add partitions", () => addPartitions(view, topic)),
        !topic.loss_warning && actionButton("Empty topic", () => emptyTopic(view, topic, finder)),
        !topic.loss_warning && actionButton("Delete topic", () => deleteTopic(view, topic))]),
      summary(topic, subjects, finder.page?.rows ?? []),
      isPartial(topic) && h("p.amber", UNCOUNTED),
      told,
      h("details.topic-more", h("summary", "Partitions and configs"),
        table("Partitions", PARTITIONS, topic.listed),
        pager(view, topic.partitions),
        topic.configs.length ? table("Configs", CONFIGS, topic.configs) : h("p.dim", "All configs are the defaults.")),
      records(view, topic, finder, subjects));
  }

  view.every(2, async () => {
    ({ topic, near } = await view.get("topics/describe", { name, skip: view.query.skip }));
    finder.follow(topic?.id);
    draw();
    events = (await getEvents(view)).filter((event) => event.topic === name && !event.ended);
    draw();
  });
  view.every(5, async () => {
    subjects = await view.get("topics/subjects", { topic: name });
    if (topic) draw();
  });
}

function missing(view, near) {
  return empty("This topic does not exist. ",
    near.length > 0 && ["Did you mean ", commas(near.map(topicLink)), "? "],
    button("Create topic", () => createTopic(view)));
}

function summary(topic, subjects, rows) {
  const { retention_ms: ms, retention_bytes: most, cleanup_policy: policy } = topic;
  const limits = [ms >= 0 && duration(ms), most >= 0 && `up to ${bytes(most)} per partition`].filter(Boolean);
  const readers = some(topic.readers, groupLink);
  const writers = some(topic.writers, clientLink);
  // A record's subject can be any that has its schema, so it is linked only if no named subject has that schema.
  const fields = rows.flatMap(({ key, value }) => [value, key]);
  const used = fields.filter((field) => field?.subject && !subjects.some(({ id }) => id === field.schema_id));
  const names = [...new Set([...subjects.map(({ name }) => name), ...used.map(({ subject }) => subject)])];
  return facts(
    h("b", topicCount(topic.readable, isPartial(topic))),
    count(topic.partitions, "partition"),
    [h("b", bytes(topic.size)), policy.includes("delete") && `, retention ${limits.join(", ") || "unlimited"}`],
    policy.includes("compact") && "compacted, so offsets can have gaps",
    recordsPerSecond(topic.rate),
    names.length > 0 && [`schema ${plural(names.length, "subject")} `, some(names, (name) => subjectLink(name))],
    writers && ["produced by ", writers],
    readers ? ["consumed by ", readers] : "no consumer groups");
}
