// The problems of GET /api/events, each with links to what it is about, and the text for an empty list.

import { uncheckedBrokers } from "./api.js";
import { h, prose } from "./dom.js";
import { ago, clock, named } from "./format.js";
import { clientLink, facts, groupLink, href, topicLink } from "./parts.js";

const LEVELS = ["error", "warning", "info"];
const STATES = { error: "Error", warning: "Warning", info: "Info" };
const INCOMPLETE = "This list is incomplete";
const REPORT_LIFETIME = 30_000;
let report = { expires: 0 };
const keyOf = (event) => `${event.broker} ${event.id}`;
const rank = (event) => (event.ended ? LEVELS.length : LEVELS.indexOf(event.level));

// Requesting fresh events would make the broker run all its rules at every poll.
export const getEvents = (view) => view.get("events", { fresh: false });
export const isProblem = (event) => !event.ended && event.level !== "info";

// Returns the events, a `gap` that says why some may be missing, and the text to show if there are `none`.
// That text claims only what the brokers have checked.
export async function getProblems(view) {
  const [events, about] = await Promise.all([getEvents(view), view.get("about")]);
  const gap = await whyIncomplete(view, about);
  if (events.length) return { events, gap };
  const none = (text) => [text, h("a", { href: href("wire") }, "Wire"), " shows each client's requests."];
  if (gap) return { events, gap, none: none() };
  if (!(await view.get("users/connections", { limit: 1 })).total) {
    return { events, none: none("No client is connected. Problems appear here when pykbroker detects them. ") };
  }
  const limits = "pykbroker detects only common problems, and many take a few seconds to appear. ";
  return { events, none: none(`No problem detected since pykbroker started. ${limits}`) };
}

async function whyIncomplete(view, about) {
  const unchecked = uncheckedBrokers(about);
  if (unchecked.length) {
    report.expires = 0; // the broker may be restarting
    return `${INCOMPLETE}, because the page cannot check ${named("broker", unchecked)}.`;
  }
  // The report of `pykbroker why` runs all rules, so the page rarely requests it.
  if (performance.now() >= report.expires) {
    report = { ...(await view.get("why")), expires: performance.now() + REPORT_LIFETIME };
  }
  return report.failed_checks && prose(`${INCOMPLETE}. ${report.failed_checks.join(" ")}`);
}

// Open events come first, the most severe at the top.
export function sentences(events, most = Infinity) {
  const sorted = events.toSorted((a, b) => rank(a) - rank(b) || b.time - a.time);
  return h("ul.sentences", sorted.slice(0, most).map(sentence));
}

function sentence(event) {
  const [, first, rest] = event.text.match(/^(.*?\.) (.*)$/s) ?? [null, event.text];
  const [state, time] = [event.ended ? "over" : event.level, event.time * 1000];
  const label = STATES[state] ?? (event.resolved ? "Resolved" : "No longer seen");
  return h("li", { key: keyOf(event), class: state },
    h("p", prose(first)),
    rest && h("p.dim", prose(rest)),
    facts(
      h("span", { title: clock(time) }, `${label} (began ${ago(time)})`),
      event.group && ["group ", groupLink(event.group)],
      event.topic && ["topic ", topicLink(event.topic)],
      event.client && ["client ", clientLink(event.client)]));
}
