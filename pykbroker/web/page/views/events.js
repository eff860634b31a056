// The "What happened" view: the brokers' recent diagnoses.

import { h } from "../lib/dom.js";
import { choice, empty, filter } from "../lib/parts.js";
import { getEvents, sentences } from "../lib/sentences.js";

export default function (view) {
  view.every(2, async () => {
    const all = await getEvents(view);
    const { match = "", state } = view.query;
    const words = (event) => [event.text, event.group, event.topic, event.client].join(" ").toLowerCase();
    const events = all.filter((event) => words(event).includes(match.trim().toLowerCase()) && !(state && event.ended));
    const nothing = all.length
      ? "No sentence fits the filter."
      : "No rule has a diagnosis. The view Wire shows what each client did.";
    view.show(
      h("h1", "What happened"),
      h("div.tools",
        filter(view, "match", "Name or word"),
        choice(view, "state", "State", [["", "Open and over"], ["open", "Only open"]])),
      events.length ? sentences(events) : empty(nothing));
  });
}
