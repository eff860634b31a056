// The dialogs that write a record or a file. Both offer the topic's schemas.

import { get, write } from "../../lib/api.js";
import { h, show } from "../../lib/dom.js";
import { count, number, schemaFormat } from "../../lib/format.js";
import { area, button, dialog, field, input, report, toast, warning } from "../../lib/parts.js";
import { headersOf, linesOf, numberOf } from "../../lib/typed.js";
import { indented } from "./content.js";

const AS_TYPED = "Sent as typed, in UTF-8. The browser turns every line break into LF.";
const NO_SCHEMAS = "The topic's schemas could not be loaded. Only a type from the project file is applied. ";
const DATE_ORDERS = [["dmy", "Day first (dmy)"], ["mdy", "Month first (mdy)"], ["ymd", "Year first (ymd)"]];
const MAX_SHOWN_NAMES = 20;
const PROGRESS_PAUSE = 500;
const guessed = { placeholder: "Auto-detect" };
const SWITCHES = {
  by_key: "Choose each record's partition by its key",
  no_schemas: "Load saved or dumped data as it is: register, check and apply no schemas",
  keep_ids: "Keep each saved schema id that is free now, even if it was used before",
};

// The broker's messages call the options of a file by their names, so each label has the name too.
const named = (label, control, hint) => field([`${label} `, h("code.dim", control.name)], control, hint);
const checkbox = (name, label, checked = false) =>
  h("label", input(name, { type: "checkbox", checked }), ` ${label} `, h("code.dim", name));
const select = (name, options, unset) =>
  h("select", { name }, [["", unset], ...options].map(([value, text]) => h("option", { value }, text)));
const oneOf = (name, words, unset = "Fail if ambiguous") => select(name, words.map((word) => [word, word]), unset);

// Returns the types and schemas of the keys and the values. Each call gets new examples.
async function choicesOf(view) {
  const schemas = await view.get("topics/schemas", { topic: view.query.name });
  const of = (role) => [schemas[`${role}_type`] ?? [], schemas[role]].flat();
  return { key: of("key"), value: of("value") };
}

// Returns null after a double click. If the registry fails, writing without a schema stays possible.
async function schemasOf(view) {
  const schemas = await choicesOf(view).catch(({ message }) =>
    ({ key: [], value: [], problem: warning(NO_SCHEMAS, message) }));
  return view.signal.aborted || document.querySelector("dialog") ? null : schemas;
}

const lacksMessage = (choice) => choice?.format === "PROTOBUF" && !choice.type && !choice.message;

// Selects the schema of the keys or the values, and calls `onchoice` with it, or with undefined for no schema.
function chooser(role, choices, onchoice) {
  const label = ({ type, subject, version, format, id, message, is_deleted }) => type ? `${type} (project file, no schema id)` :
    `${subject}, version ${version}${is_deleted ? ", soft-deleted" : ""} ` +
    `(${schemaFormat(format)}, id ${id}${message ? `, message ${message}` : format === "PROTOBUF" ? ", no message chosen" : ""})`;
  const status = h("div", { role: "status" });
  const select = h("select", { name: `${role}_schema`, onchange },
    choices.map((choice) => h("option", label(choice))), h("option", "No schema"));
  const chosen = () => choices[select.selectedIndex];
  function onchange() {
    const risk = `This topic's ${role}s have a schema. Its consumers may fail on a ${role} without one.`;
    show(status, !chosen() && warning(risk));
    onchoice?.(chosen());
  }
  onchoice?.(chosen());
  const prefix = role === "key" ? "key_" : "";
  return {
    element: choices.length > 0 && [field(`Schema of the ${role}`, select), status],
    parameters(needsMessage) {
      if (!chosen()) return choices.length > 0 && { [`${prefix}raw`]: true };
      if (needsMessage && lacksMessage(chosen())) {
        throw new Error(`The schema has several messages. Choose one under “Schema of the ${role}”.`);
      }
      return { [`${prefix}schema`]: chosen().id, [`${prefix}message`]: chosen().message };
    },
  };
}

// A field whose text is the chosen schema's example until the user edits it. `renew` takes it from newer choices.
function editor(role, choices, title, control, layOut, plainHint) {
  const hint = h("span");
  let example = "";
  let chosen;
  const fill = (choice) => (control.value = example = choice?.example ? layOut(choice.example) : "");
  const { element, parameters } = chooser(role, choices, (choice) => {
    chosen = choice;
    if (control.value === example) fill(choice);
    const encoded = choice && (choice.type ? `JSON, which is encoded as ${choice.type}.`
      : `JSON, which is encoded with the schema (${schemaFormat(choice.format)}).`);
    show(hint, encoded ?? plainHint, choice && !choice.example && !lacksMessage(choice) && " No example could be made for it.");
  });
  function renew(newer) {
    const same = chosen && newer.find(({ id, message }) => id === chosen.id && message === chosen.message);
    if (same?.example) fill(same);
  }
  return { element: [element, field(title, control, hint)], parameters, renew };
}

export async function produce(view, { name, partitions, loss_warning }) {
  const schemas = await schemasOf(view);
  if (!schemas) return;
  const keys = editor("key", schemas.key, "Key", input("key", { placeholder: "None" }), String);
  const values = editor("value", schemas.value, "Value", area("value", 8), indented, AS_TYPED);
  const onchange = ({ currentTarget: box }) => (box.form.elements.value.disabled = box.checked);
  const problem = h("span.red", { role: "status" });
  const generate = () => choicesOf(view).then(({ key, value }) => {
    keys.renew(key);
    values.renew(value);
    show(problem);
  }, ({ message }) => show(problem, message));
  dialog(`Produce to ${name}`, [
    registryWarning(loss_warning),
    schemas.problem,
    keys.element,
    values.element,
    [...schemas.key, ...schemas.value].some(({ example }) => example) &&
      h("p", button("Generate another", generate), " ", problem),
    h("label", input("tombstone", { type: "checkbox", onchange }), " Tombstone (null value)"),
    field("Headers", area("headers", 2), "One per line, such as source=web, or a JSON object. Spaces are kept."),
    field("Partition",
      input("partition", { type: "number", min: 0, max: partitions - 1, placeholder: "Chosen by the key" })),
  ], "Produce", async ({ key, value = null, headers, partition }) => {
    const record = { key: key || null, value, headers: headersOf(headers), partition: numberOf(partition) };
    const schema = { ...keys.parameters(Boolean(key)), ...values.parameters(value !== null) };
    const place = await write("records/produce", { topic: name, ...record, ...schema });
    toast(`Produced to partition ${place.partition} at offset ${number(place.offset)}.`);
    view.refresh();
  });
}

export const registryWarning = (loss) => loss && warning(loss, " A tombstone deletes a record too.");

export async function produceFile(view, { name, loss_warning }) {
  const schemas = await schemasOf(view);
  if (!schemas) return;
  const kinds = "Lines of text, JSON lines or CSV, up to 10 MB and 200,000 records. Or a saved topic, up to 200 MB.";
  const cells = cellFields();
  const chosen = {};
  const progress = h("p.dim", { role: "status" });
  const choose = (role, choice) => {
    chosen[role] = choice;
    cells.hidden = !chosen.key && !chosen.value && !chosen.time;
  };
  const [keys, values] = ["key", "value"].map((role) => chooser(role, schemas[role], (choice) => choose(role, choice)));
  const oninput = (event) => choose("time", event.target.value.trim());
  dialog(`Produce from a file to ${name}`, [
    registryWarning(loss_warning),
    schemas.problem,
    field("File", input("file", { type: "file", required: true }), kinds),
    checkbox("load_dump", "If the file is a dump from kcat or kafka-ui, restore its records", true),
    checkbox("now", "Give the records of a saved topic or a dump the current time"),
    values.element,
    named("Key field", input("key", { placeholder: "A JSON field or CSV column (optional)" })),
    keys.element,
    named("Timestamp field", input("timestamp_field", { placeholder: "A JSON field or CSV column (optional)", oninput })),
    named("Format", oneOf("input", ["lines", "jsonl", "json", "csv", "tsv", "binary", "records"], "By the file's name"),
      "binary is the whole file as one record. records has lines such as {\"key\": \"a\", \"value\": 1}"),
    named("Delimiter", input("delimiter", guessed), "For CSV: one character, or tab"),
    named("Header row", input("header_row", { type: "number", min: 1, ...guessed }),
      "For CSV: the line with the column names"),
    named("Last row", input("last_row", { type: "number", min: 1, placeholder: "The end of the file" }),
      "For CSV: the line of the last record"),
    checkbox("no_header", "No header row"),
    named("Column names", input("column_names", { placeholder: "id,name" }), "For CSV with no header row"),
    named("Encoding", input("encoding", { placeholder: "Unicode" }), "Such as cp1251 or shift_jis"),
    cells,
    h("details", h("summary", "Options for partitions and saved schemas"),
      named("Hash of the keys", oneOf("partitioner", ["java", "librdkafka", "sarama"], "The project's, or else java")),
      Object.entries(SWITCHES).map(([option, label]) => checkbox(option, label))),
    progress,
  ], "Produce", async (form) => {
    const { file, key, delimiter, header_row, no_header, column_names, encoding } = form;
    const body = {
      topic: name, name: file.name, key, details: true,
      load_dump: Boolean(form.load_dump), now: Boolean(form.now), input: form.input || null,
      ...Object.fromEntries(Object.keys(SWITCHES).map((option) => [option, Boolean(form[option])])),
      partitioner: form.partitioner || null, timestamp_field: form.timestamp_field.trim() || null,
      delimiter: delimiter || null, header_row: numberOf(header_row), encoding: encoding.trim() || null,
      last_row: numberOf(form.last_row), no_header: Boolean(no_header), column_names: column_names.trim() || null,
      ...values.parameters(), ...((key.trim() || form.input === "records") && keys.parameters(Boolean(key.trim()))),
      ...(!cells.hidden && cellOptions(form)),
    };
    const { records, warnings, table } = await postFile(body, file, progress);
    const done = [`Produced ${count(records, "record")}`, ...(table ? tableNotes(table) : [])].join(". ");
    report(done, warnings.map((text) => `${file.name}: ${text}.`));
    view.refresh();
  });
}

function tableNotes({ header_row, names, comments, repeated_headers }) {
  const others = names.length > MAX_SHOWN_NAMES ? ` and ${names.length - MAX_SHOWN_NAMES} more` : "";
  const skipped = [comments && count(comments, "comment"), repeated_headers && count(repeated_headers, "repeated header")];
  return [
    names.length && `Column names from line ${header_row}: ${names.slice(0, MAX_SHOWN_NAMES).join(", ")}${others}`,
    skipped.some(Boolean) && `Skipped ${skipped.filter(Boolean).join(" and ")}`,
  ].filter(Boolean);
}

// An upload cannot be cancelled, because that would leave a part of the file in the topic.
async function postFile(body, file, place) {
  const ended = new AbortController();
  async function showProgress() {
    const { read, written } = await get("records/upload_progress", { topic: body.topic, name: body.name }, ended.signal);
    if (written != null) show(place, `Written ${number(written)} of ${count(read, "record")}.`);
    else if (read) show(place, `Checking the file: ${count(read, "record")} read, none written yet.`);
    timer = setTimeout(poll, PROGRESS_PAUSE);
  }
  // The upload itself reports a lost connection.
  const poll = () => showProgress().catch(() => show(place));
  let timer = setTimeout(poll, PROGRESS_PAUSE);
  show(place, "Sending the file.");
  place.scrollIntoView({ block: "nearest" });
  try {
    return await write("records/produce_file", body, file);
  } finally {
    ended.abort();
    clearTimeout(timer);
    show(place);
  }
}

function cellFields() {
  return h("details", h("summary", "Options for numbers, dates and columns"),
    named("Decimal mark", area("decimal", 2),
      "A point or a comma. One per line, such as , for all columns and lat=. for one"),
    named("Date order", select("date_order", DATE_ORDERS, "Detect from other cells")),
    named("Earliest year", input("first_year", { type: "number", placeholder: "1950" }), "For years with two digits"),
    named("Time zone", input("time_zone", { placeholder: "UTC" }),
      "For times without an offset, such as Europe/Berlin or +01:00"),
    named("Repeated times", oneOf("clock_change", ["earlier", "later"]),
      "For times that daylight saving repeats or skips"),
    named("Month names", oneOf("month_language", ["croatian", "czech", "polish"])),
    named("Text that means null", area("nulls", 2), "One per line, such as #NV or 0000-00-00"),
    named("Units", area("units", 2),
      "What numbers in date and time fields mean. One per line, such as seconds or at=seconds"),
    named("Columns", area("columns", 2),
      "One per line. Preis=price stores a column in another field, and note= leaves it out"),
    named("Protobuf message", input("message"), "For a schema with several messages"));
}

const cellOptions = ({
  decimal, date_order, first_year, time_zone, clock_change, month_language, nulls, units, columns, message,
}) => ({
  ...(message.trim() && { message: message.trim() }),
  decimal: linesOf(decimal),
  date_order: date_order || null,
  first_year: numberOf(first_year),
  time_zone: time_zone.trim() || null,
  clock_change: clock_change || null,
  month_language: month_language || null,
  nulls: linesOf(nulls),
  units: linesOf(units),
  columns: linesOf(columns),
});
