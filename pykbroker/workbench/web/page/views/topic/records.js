// The search for records, their table, and an opened record.

import { getBlob } from "../../lib/api.js";
import { h, prose } from "../../lib/dom.js";
import { about, bytes, clock, count, number, plural, schemaFormat } from "../../lib/format.js";
import {
  button, choice, copyText, download, empty, facts, filter, groupLink, subjectLink, table, warning,
} from "../../lib/parts.js";
import { content, formatOf, isCut, wholeText } from "./content.js";
import { askForSchemas, downloadRecords, some } from "./manage.js";
import { resend } from "./resend.js";
import { traceable, traceParent } from "./traceable.js";

const FORMATS = [["", "Detect format"], ...["Text", "JSON", "Avro", "Hex"].map((one) => [one.toLowerCase(), one])];
const KEY_TYPES = ["long", "integer", ...["window", "window-changelog", "session"].flatMap((window) =>
  ["string", "json", "long", "integer", "schema-id"].map((inner) => `${window}:${inner}`)), "none"];
const UNTRACED_TOPICS = ["_schemas", "__pykbroker_project"]; // a trace skips these, and the internal ones
const TAGS = { aborted: "aborted", open: "open transaction" };
const TOMBSTONE = "tombstone (null value)";
const MAX_CUT = 1_000_000;
const tag = (word) => [h("b.records-tag.amber", word), " "];
// Marks a key or a value that was not decoded, unless it is only too large for the list.
const mismatch = (field) => field?.warning ? tag("possibly decoded wrongly") :
  field && !field.avro && (field.problem ? !isCut(field) && tag("not decoded") : tag("no schema"));
const idOf = (record) => record && `${record.partition} ${record.offset}`;

export function records(view, topic, finder, subjects) {
  const { page, isLive } = finder;
  const numbers = Array.from({ length: topic.partitions }, (_, at) => [at, `Partition ${at}`]);
  function toggleLive() {
    finder.isLive = false;
    if (!isLive) finder.restart();
    view.element.querySelector("[name=at]").value = "";
    view.set({ at: null });
  }
  return h("section.records", { "aria-label": "Records" },
    h("div.tools",
      filter(view, "text", "Contains text"),
      filter(view, "key", "Exact key"),
      filter(view, "where", "Field: price > 10"),
      filter(view, "at", "From: 14:00, 5m, offset"),
      filter(view, "key_type", "Key type", "key-types"),
      h("datalist", { id: "key-types" }, KEY_TYPES.map((value) => h("option", { value }))),
      choice(view, "partition", "Partition", [["", "All partitions"], ...numbers]),
      choice(view, "format", "Show as", FORMATS),
      view.query.format === "avro" && button("Set Avro schema", () => askForSchemas(finder), { key: "schema" })),
    page && [
      h("div.records-state.tools",
        button("Live", toggleLive, { "aria-pressed": isLive }),
        button("Newer", () => finder.turn(true), { disabled: isLive }),
        button("Older", () => finder.turn(false), { disabled: page.older === 0 }),
        state(finder),
        button("Download records", () => downloadRecords({ ...finder.question, ...finder.schemas }),
          { key: "download", class: "push" })),
      page.absent?.length > 0 &&
        h("p.red", `No leader is reachable for ${plural(page.absent.length, "partition")} `,
          some(page.absent, String), "."),
      h("div.records-problem", { role: "status" },
        page.problem && empty(h("span.red", prose(page.problem))),
        finder.notices.texts.map((text) => warning(text))),
      page.rows.length ? list(view, topic, finder, subjects)
        : !page.isSearching && !page.problem && empty(nothing(topic, finder))]);
}

function state(finder) {
  const { isSearching, isStopped, searched, left, skipped } = finder.page;
  if ((isSearching || isStopped) && left) {
    return [
      button(isStopped ? "Continue search" : "Stop search", () => finder.search(isStopped)),
      h("progress", { value: searched, max: searched + left, "aria-label": "Searched" }),
      h("span.dim", `Searched ${about(searched)} of ${count(searched + left, "record")}`)];
  }
  return h("span.dim",
    finder.isOldestFirst ? "Oldest first." : "Newest first.",
    finder.isLive && finder.isHeld && " Paused while you look at a record.",
    skipped > 0 && ` This view skipped ${count(skipped, "record")} to keep up.`);
}

function nothing(topic, { page, isFiltered, isLive }) {
  if (!topic.records && topic.deleted) {
    const cause = topic.is_cut_by_retention ? " by retention" : "";
    return `This topic is empty. ${count(topic.deleted, "record was", "records were")} deleted${cause}.`;
  }
  if (page.isStopped) return "Nothing found so far.";
  if (page.isTurned) {
    const which = isFiltered ? "records match" : "records";
    return `No ${page.isForward ? "newer" : "older"} ${which}.`;
  }
  if (isFiltered) return `Nothing found in ${count(page.searched, "record")}.`;
  if (page.absent?.length) return "No records in the partitions that could be read.";
  return isLive ? "No records yet. New records appear here as they arrive." : "No records from this position on.";
}

function list(view, topic, finder, subjects) {
  const { format } = view.query;
  const isOpen = (record) => idOf(record) === idOf(finder.opened);
  const opener = (record) => button(number(record.offset), () => finder.open(isOpen(record) ? null : record), {
    class: "plain",
    "aria-expanded": isOpen(record),
    "aria-label": `Offset ${number(record.offset)} of partition ${record.partition}`,
  });
  const expects = (role) => subjects.some((subject) => subject.role === role) ||
    finder.page.rows.some((row) => row[role]?.type || (row[role]?.avro && row[role].subject));
  const [hasKeySchema, hasValueSchema] = [expects("key"), expects("value")];
  const value = ({ value, transaction }) => [
    TAGS[transaction] && tag(TAGS[transaction]),
    format === "avro" && value && !value.avro ? tag("not decoded as Avro") : hasValueSchema && mismatch(value),
    value ? content(value, format) : tag("tombstone")];
  const columns = [
    ["Timestamp", (record) => clock(record.timestamp, { exact: true }), "mono dim hide"],
    ["Partition", (record) => record.partition, "n hide"],
    ["Offset", opener, "n"],
    ["Key", ({ key }) => [hasKeySchema && mismatch(key), content(key, format === "hex" && format)], "mono records-key"],
    ...(hasKeySchema ? [["Key format", ({ key }) => formatOf(key), "dim hide"]] : []),
    ["Value", value, "mono records-value"],
    ["Format", (record) => formatOf(record.value), "dim hide"],
  ];
  const below = (record) => isOpen(record) && detail(view, topic, finder, record);
  return table("Records", columns, finder.page.rows, { key: idOf, detail: below, isClickable: true });
}

function schemaLink(role, field) {
  if (field?.type) return `${role} type ${field.type}`;
  return field?.subject && [
    `${role} schema `, subjectLink(field.subject, field.version), `, id ${field.schema_id}`,
    field.message && `, message ${field.message}`];
}

function detail(view, { name: topic, loss_warning, is_internal }, finder, { transaction }) {
  const link = is_internal || UNTRACED_TOPICS.includes(topic) ? (_, shown) => shown : traceable;
  const { format } = view.query;
  const { partition, offset, key, value, headers, ...record } = finder.opened;
  const part = (title, field, as = format === "hex" && format) => [h("dt", title), h("dd", h("pre",
    (title === "Header traceparent" && !as && traceParent(field?.data)) || content(field, as, true, link)))];
  const readers = (words, isPast) => {
    const names = finder.groups.filter((one) => (one.offset > offset) === isPast).map((one) => one.group);
    return names.length > 0 && [words, some(names, groupLink, 20)];
  };
  const stored = () => getBlob("records/value", { topic, partition, offset });
  const saveValue = async () => download(`${topic}-${partition}-${offset}.bin`, await stored());
  async function wholeValue() {
    // The broker does not decode a value that is cut.
    const field = value.problem ? (await finder.reload(finder.opened, MAX_CUT)).value : value;
    const [text, form] = await wholeText(field, format, async () => new Uint8Array(await (await stored()).arrayBuffer()));
    return [text, `the value as ${form}`];
  }
  const edit = () => resend(view, finder.opened, finder.schemas.schema, loss_warning);
  const problem = value?.problem ?? (format === "avro" && value && !value.avro && "This value has no schema id.");
  return [
    facts(
      `partition ${partition}, ${clock(record.timestamp, { exact: true })}`,
      value ? [bytes(value.size), value.avro && ` of ${schemaFormat(value.format)}`] : TOMBSTONE,
      schemaLink("key", key),
      schemaLink("value", value),
      record.compression,
      transaction && `transaction ${transaction}`,
      readers("groups past this offset: ", true),
      readers("groups not yet past it: ", false)),
    h("div.tools",
      button("Edit and send again", edit, { key: "resend" }),
      record.is_cut && h("span.amber", "The record is shown truncated."),
      record.is_cut && record.cut < MAX_CUT && button("Show more", () => finder.open(finder.opened, MAX_CUT)),
      value && button("Copy value", () => copyText(wholeValue()), { key: "copy" }),
      value && button("Download value", saveValue),
      problem && [button("Set Avro schema", () => askForSchemas(finder)), h("span.dim", prose(problem))]),
    value?.warning && h("p.amber", prose(value.warning)),
    key?.warning && h("p.amber", "Key: ", prose(key.warning)),
    key?.problem && h("p.dim", "Key: ", prose(key.problem)),
    h("dl", part("Key", key), part("Value", value, format), headers.map(([name, one]) => part(`Header ${name}`, one)))];
}
