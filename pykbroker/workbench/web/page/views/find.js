// The header's search box: finds topics, subjects, groups and clients by name, and offers a search by id or key.

import { h, prose } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { clientLink, groupLink, href, pager, subjectLink, topicLink } from "../lib/parts.js";

const MAX_MATCHES = 20;

export default function (view) {
  view.every(10, async () => {
    const { match = "", skip } = view.query;
    const ask = (path) => view.get(path, { match, limit: MAX_MATCHES });
    const [topics, schemas, groups, clients, all] = await Promise.all([
      ask("topics/list"),
      // A registry that cannot be read must not hide the other results.
      ask("schemas").catch((error) => ({ problem: error.message })),
      ask("groups"),
      ask("clients"),
      view.get("topics/list", { skip, limit: MAX_MATCHES }),
    ]);
    const byKey = (name) => h("a", { href: href("topic", { name, key: match }) }, `in ${name}`);
    const byId = (id) => h("a", { href: href("trace", { id }) }, `Trace ${id}`);
    view.show(
      h("h1", `Find “${match}”`),
      section("Topics", topics.topics, topics.total, topicLink, href("topics", { match })),
      schemas.problem ? h("p.red", "Subjects cannot be searched: ", prose(schemas.problem))
        : section("Subjects", schemas.subjects, schemas.total, subjectLink, href("schemas", { match })),
      section("Groups", groups.groups, groups.total, groupLink, href("groups", { match })),
      section("Clients", clients.clients, clients.total, clientLink, href("wire", { match })),
      match && [
        section("Follow this id", [{ name: match }], 1, byId),
        section("Search a topic for records with this key", all.topics, all.total, byKey),
        pager(view, all.total, MAX_MATCHES),
      ]);
  });
}

function section(title, rows, total, link, rest) {
  return h("section", { "aria-label": title },
    h("h2", title),
    h("div.facts",
      total ? rows.map((row) => link(row.name)) : "No matches.",
      rest && total > rows.length && h("a", { href: rest }, `and ${number(total - rows.length)} more`)));
}
