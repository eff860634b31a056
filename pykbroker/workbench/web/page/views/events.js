// The "What happened" view: the problems that the brokers have recently detected.

import { h } from "../lib/dom.js";
import { choice, empty, filter } from "../lib/parts.js";
import { getProblems, sentences } from "../lib/sentences.js";

export default function (view) {
  view.every(2, async () => {
    const { events: all, gap, none } = await getProblems(view).catch((error) => {
      view.element.querySelector(".empty")?.remove(); // its text may no longer be true
      throw error;
    });
    const { match = "", state } = view.query;
    const words = (event) => [event.text, event.group, event.topic, event.client].join(" ").toLowerCase();
    const events = all.filter((event) => words(event).includes(match.trim().toLowerCase()) && !(state && event.ended));
    view.show(
      h("h1", "What happened"),
      h("p.dim", "Problems that pykbroker has detected since it started. ",
        "For consumer lag, see ", h("a", { href: "#groups" }, "Groups"), "."),
      h("div.tools",
        filter(view, "match", "Filter problems"),
        choice(view, "state", "State", [["", "Ongoing and earlier"], ["open", "Ongoing only"]])),
      gap && h("p.amber", gap),
      events.length ? sentences(events) : empty(none ?? "No problem matches the filter."));
  });
}
