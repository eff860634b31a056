// The dialog that edits a record's value and sends the record again. The broker copies all that is not edited.

import { post, write } from "../../lib/api.js";
import { h, prose } from "../../lib/dom.js";
import { number, schemaFormat } from "../../lib/format.js";
import { button, dialog, field, input, report } from "../../lib/parts.js";
import { numberOf } from "../../lib/typed.js";
import { indented } from "./content.js";
import { registryWarning } from "./produce.js";

export async function resend(view, { partition, offset, value: stored }, schema, lossWarning) {
  const source = { topic: view.query.name, partition, offset, schema };
  const draft = await post("records/draft", source, view.signal);
  if (document.querySelector("dialog")) return; // after a double click
  // The white space of a JSON Schema's value is stored, so none is added.
  const text = draft.format && draft.format !== "JSON" ? indented(draft.text) : draft.text;
  const editor = text !== null && h("textarea", { name: "value", rows: 12, spellcheck: "false" }, text);
  // The browser has already changed the line breaks, so an edit is detected by comparing with this text.
  const unedited = editor.value;
  const isCrlf = !draft.format && /\r\n/.test(text) && !/(^|[^\r])\n/.test(text);
  const target = input("to", { value: source.topic, required: true, oninput: showPartition });
  const chosen = input("to_partition", { type: "number", min: 0 });
  function showPartition() {
    const kept = new Map(Object.entries(draft.partitions)).get(target.value.trim());
    chosen.placeholder = kept === undefined ? "Chosen by the key" : `${kept}, as the original`;
  }
  showPartition();
  const offer = (name) => button(`Use topic ${name}`, () => {
    target.value = name;
    showPartition();
  });
  dialog(`Send offset ${number(offset)} of partition ${partition} again`, [
    !stored && registryWarning(lossWarning),
    field("To topic", target),
    draft.sources.length > 0 && h("div.tools", h("span.dim", "This looks like a dead letter."), draft.sources.map(offer)),
    editor && field("Value", editor, hint(draft, isCrlf)),
    draft.note && h("p.amber", prose(draft.note)),
    field("Partition", chosen),
    field("Drop headers", input("drop_headers"), "Globs with commas between them, such as kafka_dlt-*"),
    h("p.dim", "The key, the other headers and an unedited value are copied byte for byte. The timestamp is new."),
  ], "Send", async ({ to, to_partition, drop_headers }) => {
    const value = editor.value === unedited ? null : editor.value.replaceAll("\n", isCrlf ? "\r\n" : "\n");
    const copy = { to: to.trim(), to_partition: numberOf(to_partition), value, drop_headers };
    const place = await write("records/resend", { ...source, topic_id: draft.topic_id, ...copy });
    report(`Produced to ${copy.to}, partition ${place.partition}, at offset ${number(place.offset)}`, place.warnings);
    view.refresh();
  });
}

function hint({ format }, isCrlf) {
  if (format) return `An edited value is encoded with the record's schema (${schemaFormat(format)}).`;
  return `An edited value is sent as typed, in UTF-8. Every line break is sent as ${isCrlf ? "CRLF" : "LF"}.`;
}
