// The dialogs that create, alter, empty and delete a topic, take its Avro schemas and download its records.

import { MAX_SAVED_BYTES, post, upload } from "../../lib/api.js";
import { h, show } from "../../lib/dom.js";
import { count, number, topicCount } from "../../lib/format.js";
import { checkPreview } from "../../lib/matching.js";
import { area, commas, dialog, download, field, href, input, report, toast, warning } from "../../lib/parts.js";
import { configsOf, numberOf } from "../../lib/typed.js";
import { Notices } from "./notices.js";

export const some = (names, link, most = 5) =>
  names.length > 0 && [commas(names.slice(0, most).map(link)), names.length > most && " and more"];

export const isPartial = ({ listed }) => listed.some((partition) => partition.end == null);
export const UNCOUNTED = "Partitions without a reachable leader are not counted.";

export function createTopic(view) {
  const figure = { type: "number", min: 1, placeholder: "The broker's default" };
  dialog("Create a topic", [
    field("Name", input("name", { required: true, value: view.query.name })),
    field("Partitions", input("partitions", figure)),
    field("Replication factor", input("replicas", figure)),
    field("Configs", area("configs", 3), "One per line, such as cleanup.policy=compact"),
  ], "Create", async ({ name, partitions, replicas, configs }) => {
    const sizes = { partitions: numberOf(partitions), replicas: numberOf(replicas) };
    const wanted = { name, configs: configsOf(configs) };
    const { warnings } = await post("topics/check_configs", { configs: wanted.configs });
    await post("topics/create", { ...wanted, ...sizes });
    if (warnings.length) report(`Created ${name.trim()}`, warnings);
    location.hash = href("topic", { name: name.trim() });
    view.refresh();
  });
}

// Runs `act` only if the topic is still as the dialog shows it. `describe` gets the lost records and the side effects.
async function confirmLoss(view, name, action, describe, act) {
  const content = h("div");
  let shown;
  async function preview() {
    shown = await view.get("topics/preview", { name });
    const isIncomplete = shown.basis.starts.includes(null);
    const lost = (isIncomplete ? "" : "its ") + topicCount(shown.readable, isIncomplete);
    show(content, describe(lost, shown.warnings), isIncomplete && warning(UNCOUNTED));
  }
  await preview();
  dialog(`${action} the topic ${name}?`, content, action, async () => {
    await checkPreview("topic", [shown]).catch(async (error) => {
      await preview();
      throw error;
    });
    await act();
  });
}

export function deleteTopic(view, { name }) {
  const describe = (lost) => h("p", `This permanently deletes the topic, ${lost} and its committed offsets.`);
  return confirmLoss(view, name, "Delete", describe, async () => {
    await post("topics/delete", { name });
    toast(`Deleted ${name}.`);
    location.hash = href("topics");
  });
}

export function emptyTopic(view, { name }, finder) {
  const describe = (lost, warnings) => [
    h("p", `This permanently deletes ${lost}. The topic's configs and committed offsets are kept.`),
    warnings.map((text) => warning(text)),
  ];
  return confirmLoss(view, name, "Empty", describe, async () => {
    await post("topics/empty", { name });
    toast(`Emptied ${name}.`);
    finder.restart();
  });
}

export function editConfigs(view, { name, configs, loss_warning }) {
  const lines = configs.filter((config) => config.is_own).map((config) => `${config.name}=${config.value}\n`).join("");
  const hint = "One per line, such as retention.ms=1d. Remove a line to restore the default.";
  const confirmation = h("div", { role: "status" });
  const content = [field("Configs", area("configs", 8, lines), hint), confirmation];
  let warnedOf; // the box is ticked only for the changes that its warning was about
  dialog(`Configs of ${name}`, content, "Save", async (form) => {
    const [old, wanted] = [configsOf(lines), configsOf(form.configs)];
    // Only the edits are sent, so that another user's changes stay.
    const changed = Object.keys({ ...old, ...wanted }).filter((key) => old[key] !== wanted[key]);
    const changes = Object.fromEntries(changed.map((key) => [key, wanted[key] ?? null]));
    const { deleting, warnings } = await post("topics/check_configs", { name, configs: changes });
    const risky = JSON.stringify(deleting.map((key) => [key, changes[key]]));
    if (deleting.length && !(form.confirmed && risky === warnedOf)) {
      warnedOf = risky;
      show(confirmation,
        warnings.map((text) => warning(`${text}.`)),
        warning(`Changing ${deleting.join(" and ")} can permanently delete existing records. `, loss_warning),
        h("label", input("confirmed", { type: "checkbox" }), " Allow records to be deleted"));
      throw new Error("Nothing is saved yet. Tick the box to confirm.");
    }
    await post("topics/configure", { name, configs: changes });
    report(`Changed ${count(changed.length, "config")}`, warnings);
    view.refresh();
  });
}

export function addPartitions(view, { name, partitions, cleanup_policy }) {
  const total = input("total", { type: "number", required: true, min: partitions + 1, value: partitions + 1 });
  dialog(`Add partitions to ${name}?`, [
    field("New partition count", total, `It has ${count(partitions, "partition")} now.`),
    warning("This cannot be undone. A key's new records may go to another partition, and be read before its old ones.",
      cleanup_policy.includes("compact") && " Compaction then never removes its last record in the old partition."),
  ], "Add partitions", async (form) => {
    await post("topics/add_partitions", { name, total: numberOf(form.total) });
    toast(`${name} has ${count(Number(form.total), "partition")} now.`);
    view.refresh();
  });
}

export function askForSchemas(finder) {
  const fields = (name, of) => [
    field(`Schema of the ${of}`, area(name, 4, finder.schemas[name])),
    field(`Or an .avsc file for the ${of}`, input(`${name}_file`, { type: "file" }))];
  const hint = h("p.dim", "This browser remembers them for this topic. Clear a field to remove its schema.");
  dialog("Avro schemas", [hint, fields("schema", "values"), fields("key_schema", "keys")], "Apply", async (form) => {
    const remarks = [];
    async function checked(name, of) {
      const file = form[`${name}_file`];
      const source = file.name || `The schema of the ${of}`;
      const content = file.name ? await upload(file) : form[name];
      const { text, warnings } = await post("records/check_schema", { content }).catch(({ message }) => {
        throw new Error(`${source}: ${message}`);
      });
      remarks.push(...warnings.map((remark) => `${source}: ${remark}.`));
      return text;
    }
    finder.schemas = { schema: await checked("schema", "values"), key_schema: await checked("key_schema", "keys") };
    report("Applied the schemas", remarks);
  });
}

export function downloadRecords(question) {
  const progress = h("p.dim");
  const what = h("p", "Downloads the records that match the filters as a JSON Lines file of up to 200 MB, which ",
    h("code", "pykbroker load"), " can restore. Records of open and aborted transactions are left out.");
  dialog("Download records", [what, progress], "Download", async (_, signal) => {
    let [file, saved, step] = [new Blob(), 0, { left: 1 }];
    const notices = new Notices();
    while (step.left) {
      step = await post("records/save", { ...question, low: step.low, high: step.high }, signal);
      notices.add(step);
      file = new Blob([file, step.lines]);
      if (file.size > MAX_SAVED_BYTES) throw new Error("The file is over 200 MB. Filter more, or run `pykbroker save`.");
      show(progress, `${number((saved += step.records))} found, ${number(step.left)} still to search`);
    }
    download(`${question.topic}.jsonl`, file);
    report(`Downloaded ${count(saved, "record")}`, notices.texts);
  }, { canStop: true });
}
