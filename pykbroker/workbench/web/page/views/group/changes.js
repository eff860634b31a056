// The dialogs that reset, shift and delete a group's offsets, and delete the group.

import { post } from "../../lib/api.js";
import { h, prose, show } from "../../lib/dom.js";
import { count, counted, number, recordCount } from "../../lib/format.js";
import { checkPreview } from "../../lib/matching.js";
import { dialog, field, input, table, toast, warning } from "../../lib/parts.js";
import { zoneFor } from "../../lib/typed.js";

const FORMS = "start (earliest), end (latest), an age (10 min), a time (14:00), a date, an offset (1200), " +
  "or offsets before the end (-10)";
const TYPING_PAUSE = 250;
const MAX_ROWS = 100;
const COLUMNS = [
  ["Partition", (move) => `${move.topic}-${move.partition}`],
  ["Current offset", (move) => number(move.old), "n"],
  ["New offset", (move) => number(move.new), "n"],
  ["Read again", (move) => cell(move, "again"), "n"],
  ["Skipped", (move) => cell(move, "skipped"), "n"],
];

export function resetOffsets(view, { summary }) {
  const target = field("Reset to", input("to", { value: "start", required: true }), FORMS);
  moveOffsets(view, summary, "Reset", target, (values) =>
    view.get("groups/plan", { ...values, to: values.to || " ", ...zoneFor(values.to) }));
}

export function shiftOffsets(view, { summary }) {
  const hint = "In each selected partition, 1 skips one record, and -1 reads one record again.";
  const target = field("Shift by", input("by", { type: "number", value: 1, required: true }), hint);
  moveOffsets(view, summary, "Shift", target, (values) =>
    view.get("groups/plan_shift", { ...values, by: Number(values.by) }));
}

// `getPlan` gets the group's name and the values of the form, which begins with the field `target`.
function moveOffsets(view, { name, topics, members }, verb, target, getPlan) {
  const [outcome, moves] = [h("p.say", { role: "status" }), h("div.offset-plan")];
  let plan, timer;
  let edits = 0;

  async function preview() {
    const [edit, values] = [edits, Object.fromEntries(new FormData(box.querySelector("form")))];
    const problem = [...box.querySelectorAll("input[type=number]")].map(numberProblem).find(Boolean);
    const answer = problem ? { error: new Error(problem) }
      : await getPlan({ name, ...values, partition: values.partition && Number(values.partition) }).catch((error) => ({ error }));
    if (edit !== edits) return;
    plan = answer.error ? null : answer;
    show(outcome, plan ? effect(plan.moves) : h("span.red", prose(answer.error.message)));
    show(moves, plan?.warnings.map((text) => warning(text)),
      plan && table("New offsets", COLUMNS, plan.moves.slice(0, MAX_ROWS)),
      plan?.moves.length > MAX_ROWS && h("p.dim", `and ${count(plan.moves.length - MAX_ROWS, "more partition")}`));
  }

  function oninput() {
    plan = null;
    edits += 1;
    clearTimeout(timer);
    timer = setTimeout(preview, TYPING_PAUSE);
  }

  // Only offsets that the preview has shown are set, and only while its facts still apply.
  async function submit() {
    if (!plan) throw new Error("Nothing was changed. Check the preview, then confirm.");
    if (!Object.keys(plan.offsets).length) throw new Error("No offset would change.");
    await post("groups/offsets", { name, offsets: plan.offsets, shown: plan.moves }).catch(async (error) => {
      await preview();
      if (error.status >= 400 && error.status < 500) throw error;
      throw new Error(`The offsets may have moved. Check them before you confirm again. ${error.message}`);
    });
    toast(`Changed the offsets of ${name}.`);
    view.refresh();
  }

  const box = dialog(`${verb} the offsets of ${name}`, h("div", { oninput },
    members > 0 &&
      h("p.amber", "Stop the group's consumers first. Kafka rejects this for an active group."),
    target,
    h("div.offset-scope",
      field("Topic", h("input", { name: "topic", list: "group-topics", placeholder: "all of the group's topics" })),
      field("Partition", h("input", { name: "partition", type: "number", min: 0, placeholder: "all" }))),
    h("datalist", { id: "group-topics" }, Object.keys(topics).map((value) => h("option", { value }))),
    outcome, moves), `${verb} offsets`, submit);
  box.querySelector("input").select();
  preview();
}

function numberProblem({ value, validity }) {
  if (validity.badInput) return "Enter a whole number.";
  if (!Number.isInteger(Number(value))) return `${value} is not a whole number.`;
  return !Number.isSafeInteger(Number(value)) && `${value} has too many digits.`;
}

const records = (moves, kind) => ({
  records: moves.reduce((sum, move) => sum + move[kind], 0),
  is_exact: moves.every((move) => move.is_exact || !move[kind]),
});

const ifCommitted = (move) => ({ ...move, ...move.if_committed });

function cell(move, kind) {
  const [all, committed] = [move, ifCommitted(move)].map((own) => counted(records([own], kind)));
  return all === committed ? all : `${all} (${committed} with read_committed)`;
}

function deeds(moves) {
  const [again, skipped] = ["again", "skipped"].map((kind) => records(moves, kind));
  return [again.records && `read ${recordCount(again)} again`, skipped.records && `skip ${recordCount(skipped)}`]
    .filter(Boolean).join(" and ");
}

function effect(moves) {
  if (moves.some((move) => move.if_committed)) {
    return `The group will ${deeds(moves)}. If its consumers have isolation.level=read_committed, it will ` +
      `${deeds(moves.map(ifCommitted)) || "read the same records as before"}.`;
  }
  const otherwise = moves.some((move) => move.old == null) ? "skip nothing"
    : `continue from ${moves.some((move) => move.old !== move.new) ? "the new" : "its current"} offsets`;
  return `The group will ${deeds(moves) || otherwise}.`;
}

export function deleteOffsets(view, { summary: { name, topics }, partitions }) {
  const names = [...new Set([...Object.keys(topics), ...partitions.map((row) => row.topic)])];
  dialog(`Delete the offsets of ${name} for a topic?`, [
    field("Topic", input("topic", { list: "group-topics", required: true, value: names.length === 1 ? names[0] : "" })),
    h("datalist", { id: "group-topics" }, names.map((value) => h("option", { value }))),
    h("p", "This deletes the group's committed offsets for one topic. The topic and its records are kept."),
  ], "Delete offsets", async (form) => {
    const topic = form.topic.trim();
    await post("groups/delete_offsets", { name, topic });
    toast(`Deleted the offsets of ${name} for ${topic}.`);
    view.refresh();
  });
}

export async function deleteGroup(view, name) {
  const preview = () => view.get("groups/preview", { name });
  let shown = await preview();
  if (document.querySelector("dialog")) return; // after a double click
  const loss = h("p", "This deletes its committed offsets, so its consumers will start as a new group. ",
    "Topics and records are kept.");
  dialog(`Delete the group ${name}?`, loss, "Delete group", async () => {
    await checkPreview("group", [shown]).catch(async (error) => {
      shown = await preview();
      throw error;
    });
    await post("groups/delete", { name });
    toast(`Deleted the group ${name}.`);
    location.hash = "#groups";
  });
}
