// Schemas: one page of the registry's subjects, which the broker filters.

import { h } from "../lib/dom.js";
import { count, number, schemaFormat } from "../lib/format.js";
import { button, choice, empty, facts, filter, pager, subjectLink, table } from "../lib/parts.js";
import { registerSchema } from "./schema/manage.js";

const COLUMNS = [
  ["Subject", ({ name, versions }) => [subjectLink(name), !versions && h("span.amber", " soft-deleted")], "wide"],
  ["Format", (subject) => schemaFormat(subject.format)],
  ["Compatibility", (subject) => subject.compatibility, "hide"],
  ["Versions", (subject) => number(subject.versions), "n"],
  ["Latest schema id", (subject) => subject.id, "n hide"],
];

export default function (view) {
  // The URL is relative to the page, so it includes a proxy's prefix.
  const url = new URL("registry", location.href).href;
  view.every(3, async () => {
    const { match, skip, deleted } = view.query;
    const { total, subjects } = await view.get("schemas", { match, skip, deleted });
    const isEmpty = !total && !match?.trim();
    view.show(
      h("h1", "Schemas"),
      facts(count(total, "subject"), !isEmpty && ["registry at ", h("code", url)]),
      h("div.tools", filter(view, "match", "Subject name"),
        choice(view, "deleted", "Deleted subjects", [["", "Hide deleted subjects"], ["true", "Show deleted subjects"]]),
        button("Register a schema", () => registerSchema(view), { class: "push main" })),
      subjects.length > 0 && table("Subjects", COLUMNS, subjects, { key: (subject) => subject.name }),
      !subjects.length && empty(isEmpty ? advice(url) : "No subject matches the filter."),
      pager(view, total));
  });
}

function advice(url) {
  return [
    "No schemas yet. Set your serializer's ", h("code", "schema.registry.url"), " to ", h("code", url),
    ", or run ", h("code", "pykbroker schemas register"), "."];
}
