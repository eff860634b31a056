// The clients and the requests of the view Wire.

import { h, prose } from "../../lib/dom.js";
import { bytes, clock, count, duration, number } from "../../lib/format.js";
import { button, commas, facts, filter, groupLink, table, topicLink } from "../../lib/parts.js";

export const keyOf = (row) => `${row.broker} ${row.id}`;
const ERRORS = "Requests that got an error, or whose connection the broker closed.";
const nameOf = (client) => client || "(no client id)";
const timeOf = (row) => clock(row.id / 1000, { exact: true });
const took = (row) => (row.took_ms < 1 ? `${row.took_ms.toFixed(2)} ms` : duration(row.took_ms));
const breakable = (text) => text.split(/(?<=_)/).map((word, at) => [at > 0 && h("wbr"), word]);
const presence = (client) => (client.connections ? count(client.connections, "connection") : "disconnected");

export function clientList(view, { total, clients }, chosen, choose) {
  const item = (name, ...content) =>
    h("li", { key: JSON.stringify(name) },
      button(content, () => choose(name), { "aria-current": name === (chosen ?? null) }));
  const client = (one) =>
    item(one.name,
      h("b", nameOf(one.name)), " ",
      one.errors > 0 && h("span.red", { title: ERRORS }, count(one.errors, "error")), " ",
      one.has_gaps && h("span.amber", "sampled"), " ",
      h("small.dim", one.connections ? one.software.join(", ") || presence(one) : presence(one)));
  return h("nav", { "aria-label": "Clients" },
    (total > 8 || view.query.match) && filter(view, "match", "Client id"),
    h("ul.sheet", item(null, h("b", "All clients"), " ", h("span.dim", number(total))), clients.map(client)),
    !total && view.query.match && h("p.dim", "No client matches the filter."),
    total > clients.length && h("p.dim", `${number(total - clients.length)} more. Filter by client id to see them.`));
}

export function clientFacts(name, client) {
  const users = client?.users.join(", ") || "not authenticated";
  const known = client
    ? [client.software.join(", "), presence(client), `from ${client.hosts.join(", ")}`, users]
    : [];
  return facts(h("b", nameOf(name)), ...known);
}

// The account that `pykbroker why` prints. That of all clients starts folded, because the requests follow it.
export function recentClients(account, chosen) {
  const rebalances = account.rebalances.filter((one) => chosen == null || one.members.includes(chosen));
  if (!account.clients.length && !rebalances.length) return null;
  const line = (one) =>
    h("li", chosen == null && [h("b", nameOf(one.name)), " "], h("span.dim", one.presence), " ", one.text);
  const list = h("ul.recent", { "aria-label": "Recent clients" },
    account.clients.map(line),
    rebalances.map((one) => h("li", one.text)),
    !account.is_complete && h("li.dim", "This leaves out what happened at other brokers."));
  return chosen == null ? h("details.recent", h("summary", "What the clients did in the last 15 minutes"), list) : list;
}

// `opened` holds the expanded requests by key, with their messages once those are loaded.
export function requestTable(rows, opened, showsClient, toggle) {
  const request = (row) => [
    row.is_before_gap && h("small.gap.amber", `later ${row.api} requests left out`),
    button([h("b", row.api), " ", h("span.dim", `v${row.version}`), " ", row.about], () => toggle(row),
      { class: "plain", "aria-expanded": opened.has(keyOf(row)) }),
    h("small.phone.dim", timeOf(row), showsClient && ` ${nameOf(row.client)}`),
  ];
  const answer = (row) => [
    h("span", { class: toneOf(row) }, breakable(row.answer)),
    h("small.phone.dim", took(row)),
  ];
  const columns = [
    ["Time", timeOf, "time hide"],
    showsClient && ["Client", (row) => nameOf(row.client), "client hide"],
    ["Request", request],
    ["Response", answer],
    ["Broker", (row) => row.broker, "n hide"],
    ["Duration", took, "n hide"],
  ];
  return table("Requests", columns.filter(Boolean), rows.map((row) => opened.get(keyOf(row)) ?? row),
    { key: keyOf, detail: (row) => opened.has(keyOf(row)) && detail(row) });
}

function toneOf(row) {
  if (row.error) return "red";
  if (row.is_routine) return "dim";
  return row.is_waiting ? "amber" : null;
}

function detail(row) {
  if (row.problem) return h("p.red", prose(row.problem));
  if (!row.messages) return h("p.dim", "Decoding…");
  const half = (title, size, text) => h("div", h("h2", title, size > 0 && `, ${bytes(size)}`), h("pre", marked(text)));
  const links = (label, names, link) => names.length > 0 && names.length <= 5 && [label, commas(names.map(link))];
  return [
    facts(
      `from ${row.address} to broker ${row.broker}`,
      `correlation id ${row.correlation_id}`,
      links("topic ", row.topics, topicLink),
      links("group ", row.groups, groupLink)),
    h("div.messages",
      half("Request", row.request_bytes, row.messages.request),
      half("Response", row.response_bytes, row.messages.response)),
  ];
}

// Highlights strings and errors, unless the text is so long that this would slow the page.
function marked(text) {
  if (text.length > 50_000) return text;
  const pieces = text.split(/("(?:[^"\\\n]|\\.)*"|(?<=rrorCode: )-?[1-9]\d* \(\w+\))/);
  return pieces.map((piece, at) => (at % 2 ? h(piece.startsWith('"') ? "span.green" : "b.red", piece) : piece));
}
