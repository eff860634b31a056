// The Settings view: a broker's settings, their sources, and why some have no effect.

import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { choice, empty, filter, href, pager, table } from "../lib/parts.js";

const SOURCES = { start: "static (at startup)", cluster: "dynamic, all brokers", broker: "dynamic, this broker" };
const KINDS = [["", "All settings"], ["set", "Explicitly set"], ["no_effect", "No effect in pykbroker"]];
const text = (value) => (value ? h("code", value) : h("span.dim", value === "" ? "empty" : "–"));

const COLUMNS = [
  ["Setting", about, "wide setting"],
  ["Value", (one) => text(one.value), "wide"],
  ["Source", (one) => SOURCES[one.source] ?? h("span.dim", "default"), "hide"],
  ["Default", (one) => text(one.default), "wide hide dim"],
];

export default function (view) {
  let ids = view.query.broker ? [view.query.broker] : [];
  const selector = () => (ids.length > 1 || view.query.broker) &&
    choice(view, "broker", "Broker", [["", "Any broker"], ...ids.map((id) => [id, `Broker ${id}`])]);
  view.every(5, async () => {
    const { broker, match, only, skip } = view.query;
    const found = await view.get("settings", { broker, match, only, skip }).catch((error) => {
      const advice = empty(h("a", { href: href("cluster") }, "See which brokers are running"));
      view.show(h("h1", "Settings"), h("div.tools", selector()), advice);
      throw error;
    });
    ids = found.brokers;
    view.show(
      h("h1", "Settings"),
      h("p.dim", "The broker's configuration, read-only. Explicit settings come first, and secrets are hidden."),
      h("div.tools",
        filter(view, "match", "Filter settings"),
        choice(view, "only", "Which settings", KINDS),
        selector(),
        h("span.dim", `${count(found.total, "setting")} of broker ${found.broker}`)),
      found.total ? table("Settings", COLUMNS, found.settings) : empty("No setting matches the filter."),
      pager(view, found.total));
  });
}

function about({ name, source, description, no_effect }) {
  const isSet = source !== "default";
  return [
    h(isSet ? "b.mono" : "code", name),
    description && h("p.dim.hide", description),
    no_effect && h(isSet ? "p.amber" : "p", `No effect: ${no_effect}`),
  ];
}
