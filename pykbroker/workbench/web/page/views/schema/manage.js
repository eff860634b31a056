// The dialogs that register and delete schemas.

import { post, upload } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { schemaFormat } from "../../lib/format.js";
import { area, dialog, field, input, report, toast, warning } from "../../lib/parts.js";
import { linesOf } from "../../lib/typed.js";

const FORMATS = ["AVRO", "JSON", "PROTOBUF"];

// For a new version of `subject`, the dialog starts with its version `base`.
export async function registerSchema(view, subject, base) {
  const text = base && await view.get("schemas/text", { name: subject, version: base.version });
  if (document.querySelector("dialog")) return; // after a double click
  const references = base?.references.map((to) => `${to.name}=${to.subject}:${to.version}\n`);
  const option = (value) => h("option", { value, selected: value === base?.format }, schemaFormat(value));
  dialog(subject ? `New version of ${subject}` : "Register a schema", [
    !subject && field("Subject", input("subject", { required: true }), "Such as orders-value, for the values of orders"),
    field("Schema", area("text", 12, text)),
    field("Or a file", input("file", { type: "file" }), "A file is used instead of the text."),
    field("Format", h("select", { name: "format" }, h("option", { value: "" }, "Detect"), FORMATS.map(option))),
    field("References", area("references", 2, references), "One per line, such as shop.Customer=customer-value:1"),
  ], "Register", async ({ file, ...form }) => {
    if (!file.name && !form.text.trim()) throw new Error("Paste a schema, or choose a file.");
    const name = subject ?? form.subject.trim();
    const { id, version, is_new, warnings } = await post("schemas/register", {
      name, content: file.name ? await upload(file) : form.text, file_name: file.name,
      schema_type: form.format || null, references: linesOf(form.references).map(referenceOf),
    });
    report(`${is_new ? "Registered" : "This schema is already"} version ${version} of ${name}, id ${id}`, warnings);
    view.set(subject ? { version, from: null, skip: null } : {});
  });
}

function referenceOf(line) {
  const [, name, subject, version] = line.match(/^([^=]+)=(.+):\s*(\d+)\s*$/) ?? [];
  if (!name) throw new Error(`The reference "${line.trim()}" is not name=subject:version.`);
  return { name: name.trim(), subject: subject.trim(), version: Number(version) };
}

export const deleteLabel = ({ is_deleted }, label = "Delete") => (is_deleted ? `${label} permanently` : label);

// `target` is a version, or the whole subject. As in the REST API, only the second deletion is permanent.
export function deleteSchema(view, name, target) {
  const { version, is_deleted: permanent } = target;
  const what = `${version ? `version ${version}` : "all versions"} of ${name}`;
  const effect = permanent
    ? warning("This cannot be undone. Records become unreadable, unless another subject has their schema.")
    : h("p", "This is a soft delete, so existing records stay readable. ",
      "Producers with auto.register.schemas=false may fail.");
  dialog(`Delete ${what}${permanent ? " permanently" : ""}?`, effect, deleteLabel(target), async () => {
    await post("schemas/delete", { name, version, permanent });
    toast(`Deleted ${what}.`);
    view.set(permanent ? { version: null, from: null, skip: null } : {});
  });
}
