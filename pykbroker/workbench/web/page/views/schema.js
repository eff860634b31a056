// The view of one subject: its versions, the text of one of them, and its difference from another.

import { h } from "../lib/dom.js";
import { count, schemaFormat } from "../lib/format.js";
import { button, commas, empty, facts, href, pager, subjectLink, table, topicLink, warning } from "../lib/parts.js";
import { deleteLabel, deleteSchema, registerSchema } from "./schema/manage.js";

const VERSIONS_PER_PAGE = 10;
const CONTEXT_LINES = 8;
const ELEMENTS = { "+": "ins.green", "-": "del.red", " ": "span" };

export default function (view) {
  const { name } = view.query;
  if (!name) return location.replace(href("schemas"));
  let loaded = {};

  // A text can have a megabyte, so it is requested and built only when the chosen versions change.
  async function section(shown, other) {
    const signature = JSON.stringify([shown, other]);
    if (signature === loaded.signature) return loaded.element;
    const [older, newer] = other?.version > shown.version ? [shown, other] : [other, shown];
    const content = older
      ? difference(await view.get("schemas/diff", { name, old: older.version, new: newer.version }), older, newer)
      : text(await view.get("schemas/text", { name, version: shown.version }), shown);
    loaded = { signature, element: h("section.schema-text", { key: signature }, content) };
    return loaded.element;
  }

  view.every(3, async () => {
    const { version, from, skip } = view.query;
    const subject = await view.get("schemas/subject", { name, version, other: from, skip, limit: VERSIONS_PER_PAGE });
    const title = h("h1", name);
    const all = h("a", { href: href("schemas") }, "See all subjects");
    if (!subject) return view.show(title, empty("This subject does not exist. ", all));
    const { shown, other, total, deleted } = subject;
    const missing = shown ? from && !other && from : version;
    const head = [
      h("div.schema-head.tools", title,
        button("Register a new version", () => registerSchema(view, name, shown), { class: "push main" }),
        button(deleteLabel(subject, "Delete subject"), () => deleteSchema(view, name, subject))),
      facts(count(total - deleted, "version"), deleted > 0 && `${deleted} soft-deleted`,
        ["compatibility ", h("b", subject.compatibility)],
        subject.topic && ["topic ", topicLink(subject.topic)]),
      h("h2", "Versions"),
      table("Versions", columns(view, subject), subject.versions, { key: (row) => row.version }),
      pager(view, total, VERSIONS_PER_PAGE)];
    if (missing) return view.show(head, empty(`This subject has no version ${missing}.`));
    view.show(head, await section(shown, other).catch((error) => {
      view.show(head);
      throw error;
    }));
  });
}

function columns(view, { shown, other }) {
  const isShown = (row) => row.version === shown?.version;
  const isOther = (row) => row.version === other?.version;
  const show = (row) => button(`Version ${row.version}`,
    () => view.set({ version: row.version, ...((isShown(row) || isOther(row)) && { from: null }) }),
    { "aria-pressed": isShown(row) });
  const compare = (row) => shown && !isShown(row) && button("Compare",
    () => view.set({ version: shown.version, from: isOther(row) ? null : row.version }),
    { "aria-pressed": isOther(row), "aria-label": `Compare version ${row.version} with version ${shown.version}` });
  const remove = (row) => button(deleteLabel(row), () => deleteSchema(view, view.query.name, row),
    { "aria-label": `${deleteLabel(row)} version ${row.version}` });
  const reference = ({ name, subject, version }) => [subjectLink(subject, version), h("span.dim", ` as ${name}`)];
  return [
    ["Version", (row) => [show(row), row.is_deleted && h("span.amber", " soft-deleted")]],
    ["Changes", compare],
    ["Schema id", (row) => row.id, "n"],
    ["Format", (row) => schemaFormat(row.format), "hide"],
    ["References", ({ references }) => (references.length ? commas(references.map(reference)) : "–"), "wide"],
    ["Action", remove],
  ];
}

function text(schema, { version, id }) {
  return [h("h2", `Version ${version}, id ${id}`), h("pre.sheet", schema)];
}

function difference({ runs, hazards }, from, to) {
  return [
    h("h2", `Changes from version ${from.version} to version ${to.version}`),
    hazards.map((hazard) => warning(hazard)),
    runs.some(({ sign }) => sign !== " ") ? h("pre.sheet", runs.map(run)) : empty("Both versions have the same text.")];
}

// Leaves out the middle of a long run of unchanged lines.
function run({ sign, lines }) {
  const part = (some) => h(ELEMENTS[sign], some.map((line) => `${sign} ${line}\n`).join(""));
  const hidden = lines.length - 2 * CONTEXT_LINES;
  if (sign !== " " || hidden < CONTEXT_LINES) return part(lines);
  const gap = h("i.dim", `  … ${count(hidden, "unchanged line")}\n`);
  return [part(lines.slice(0, CONTEXT_LINES)), gap, part(lines.slice(-CONTEXT_LINES))];
}
