// Follows one id through all topics: a lane for each topic, and below them the records.

import { post } from "../lib/api.js";
import { h, prose } from "../lib/dom.js";
import { clock, count, duration, number } from "../lib/format.js";
import { button, commas, empty, facts, groupLink, href, input, table, topicLink } from "../lib/parts.js";
import { zoneFor } from "../lib/typed.js";

const FIELDS = [
  ["id", "Id, such as 4 or a UUID"],
  ["names", "Only in: key, orderId"],
  ["topics", "Topics: orders*"],
  ["start", "From: 14:00, 5m"],
];
const TAGS = { aborted: "aborted", open: "open transaction" };
const PREVIEW = 200;
const HOUR = 3600;

export default function (view) {
  const id = view.query.id?.trim();
  const begin = () => ({ token: crypto.getRandomValues(new Uint32Array(2)).join("-"), stopper: new AbortController() });
  let search = id ? begin() : null;
  const isRunning = () => search && !search.trace && !search.problem && !search.stopper.signal.aborted;
  view.signal.addEventListener("abort", () => search?.stopper.abort());

  function onsubmit(event) {
    event.preventDefault();
    const fields = Object.fromEntries(new FormData(event.currentTarget));
    fields.id = fields.id.trim();
    const isChanged = ([name]) => (fields[name] ?? "") !== (view.query[name] ?? "");
    if ([...FIELDS, ["exact"]].some(isChanged)) return location.assign(href("trace", fields));
    if (!search) return;
    search.stopper.abort();
    search = begin();
    draw();
    view.refresh();
  }

  function stop() {
    search.stopper.abort();
    draw();
  }

  function draw() {
    const control = ([name, label]) =>
      input(name, { placeholder: label, "aria-label": label, value: view.query[name], required: name === "id" });
    view.show(
      h("h1", id ? `Trace “${id}”` : "Trace"),
      h("form.trace-form.tools", { onsubmit }, FIELDS.map(control),
        h("label", input("exact", { type: "checkbox", checked: Boolean(view.query.exact) }), " Whole values only"),
        h("button.main", "Trace")),
      isRunning() && progress(search.progress, stop),
      h("div.trace-state", { role: "status" }, !isRunning() && outcome(search, id)),
      search?.trace?.records.length > 0 && timeline(search.trace.records));
  }

  // A search reads all topics, so only the user repeats it. A refresh retries it after a lost connection or a 401.
  view.every(HOUR, async () => {
    if (!isRunning()) return;
    const current = search;
    try {
      const question = { token: current.token, ...questionOf(view.query) };
      Object.assign(current, await post("records/trace", question, current.stopper.signal));
    } catch (error) {
      if (error.status === 401) throw error;
      if (error.name !== "AbortError") current.problem = error.message;
    }
    draw();
  });
  view.every(0.5, async () => {
    const current = search;
    if (isRunning()) current.progress = await view.get("records/trace_progress", { token: current.token });
    if (isRunning()) draw();
  });
  draw();
}

function questionOf({ id, names = "", topics = "", start = "", exact }) {
  return {
    id,
    exact: Boolean(exact),
    names: names.split(",").map((name) => name.trim()).filter(Boolean),
    topics: topics.trim() || "*",
    ...(start.trim() && { start, ...zoneFor(start) }),
  };
}

function progress(done, stop) {
  return h("div.trace-progress.tools",
    button("Stop search", stop),
    h("progress", { value: done?.searched_topics || null, max: done?.topics, "aria-label": "Searched" }),
    h("span.dim", done
      ? `Searched ${done.searched_topics} of ${count(done.topics, "topic")}, ${count(done.searched_offsets, "offset")}. ` +
        `Found ${count(done.records, "record")}.`
      : "Searching"));
}

function outcome(search, id) {
  if (!search) {
    return empty("Enter an id to find every record that has it as a word in its key, headers or value. ",
      "You can also open a record of a topic, and click one of its values.");
  }
  if (search.problem) return empty(h("span.red", prose(search.problem)));
  if (!search.trace) return empty("You have stopped the search.");
  const { records, searched_offsets, searched_topics, is_cut } = search.trace;
  const searched = `${count(searched_offsets, "offset")} of ${count(searched_topics, "topic")}`;
  return [
    search.gaps.length > 0 && h("div.trace-gaps.amber",
      h("b", "This trace is incomplete."),
      search.gaps.map((text) => h("p", prose(text))),
      is_cut && h("p", "To narrow it, fill in “Only in”, “Topics” or “From”.")),
    search.omission && h("p.amber", search.omission, " To narrow the trace, select “Whole values only”."),
    records.length
      ? facts(h("b", count(records.length, "record")), `searched ${searched}`)
      : empty(`“${id}” was not found in the ${searched} that were searched. `,
        "Base64 and payloads that the application has compressed were not opened.")];
}

const placeOf = ({ topic, partition, offset }) => `${topic}:${partition}:${offset}`;
const timeOf = (record) => clock(record.timestamp, { exact: true });
const gapOf = ({ gap_ms }) => (gap_ms == null ? "" : gap_ms > 0 ? `+${duration(gap_ms)}` : "=");
const tag = ({ transaction }) => TAGS[transaction] && [" ", h("b.records-tag.amber", TAGS[transaction])];
const placesOf = ({ found_in, is_whole }) => [found_in.join(", "),
  !is_whole && [" ", h("b.records-tag.dim", { title: "The id is only a part of a text, or a name" }, "partial")]];
const recordLink = (record) =>
  h("a", { href: href("topic", { name: record.topic, partition: record.partition, at: record.offset }) }, placeOf(record));

function timeline(records) {
  // Records with the same timestamp get the same position, because their order is unknown.
  const times = [...new Set(records.map((record) => String(record.timestamp)))];
  const percent = new Map(times.map((time, at) => [time, (100 * at) / (times.length - 1 || 1)]));
  const dot = (record) =>
    h("circle", { class: colourOf(record), cx: `${percent.get(String(record.timestamp))}%`, cy: 9, r: 5 },
      h("title", `${placeOf(record)} at ${timeOf(record)}`));
  const lane = ([, found]) => h("svg", { role: "img", "aria-label": count(found.length, "record") },
    h("line", { x2: "100%", y1: 9, y2: 9 }), found.map(dot));
  const [first, last] = [records[0], records.at(-1)];
  return [
    h("h2", "Timeline"),
    table("Timeline", [
      ["Topic", ([topic]) => topicLink(topic), "wide trace-text"],
      [h("span.trace-axis", h("span", timeOf(first)), times.length > 1 && h("span.hide", timeOf(last))), lane, "trace-lane"],
      ["Groups", ([, found]) => laneState(found), "wide trace-text"],
    ], [...Map.groupBy(records, (record) => record.topic)], { key: ([topic]) => topic }),
    h("p.trace-note.dim", "The records are in the order of their timestamps, not to scale. “Past” means that the group ",
      "has committed a later offset. It may have handled the record, or skipped it."),
    h("h2", "Records"),
    table("Records", [
      ["Timestamp", timeOf, "mono dim hide"],
      ["Gap", gapOf, "n"],
      ["Record", (record) => [recordLink(record), tag(record)], "wide trace-text"],
      ["Found in", placesOf, "wide trace-places"],
      ["Groups", groupsOf, "wide trace-text"],
      ["Value", (record) => record.value?.slice(0, PREVIEW) ?? h("i.dim", "tombstone"), "mono hide records-value"],
    ], records, { key: placeOf }),
    records.some((record) => record.gap_ms === 0) &&
      h("p.trace-note.dim", "“=” is the same timestamp, so the order is unknown. Kafka Streams copies the time of its input.")];
}

function colourOf({ transaction, groups }) {
  if (TAGS[transaction]) return "amber trace-hollow";
  if (!groups.length) return "dim";
  return groups.every((commit) => commit.is_past) ? "blue" : "red";
}

// A group is past a lane if it is past all its records.
function laneState(records) {
  const groups = [...Map.groupBy(records.flatMap((record) => record.groups), (commit) => commit.group)];
  const lines = groups.map(([name, commits]) => verdict(name, commits.every((commit) => commit.is_past)));
  const tagged = records.find((record) => record.transaction === "open") ??
    (records.every((record) => record.transaction === "aborted") && records[0]);
  return [lines.length ? commas(lines) : noGroup(records), tagged && tag(tagged)];
}

function groupsOf(record) {
  const line = ({ group, is_past, committed, members }) => h("div", verdict(group, is_past),
    !is_past && h("span.dim", ` (${committed == null ? "no commit" : `at ${number(committed)}`}`, !members && ", no members", ")"));
  return record.groups.length ? record.groups.map(line) : noGroup([record]);
}

// "Past" is not green, because the group may have skipped the record.
const verdict = (group, isPast) => [groupLink(group), " ", isPast ? "past" : h("b.red", "not past")];
// An aborted record has no groups, also if some read its topic.
const noGroup = (records) => h("span.dim", records.every((record) => record.transaction === "aborted") ? "–" : "no group");
