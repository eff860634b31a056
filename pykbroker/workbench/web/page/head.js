// The header of every view: the bootstrap address, the tabs, the search, and problems with the brokers.

import { keepToken, post } from "./lib/api.js";
import { h, prose, show } from "./lib/dom.js";
import { count, named, plural } from "./lib/format.js";
import { button, copyText, href } from "./lib/parts.js";
import { getEvents, isProblem } from "./lib/sentences.js";

const TABS = {
  now: "Now",
  topics: "Topics",
  trace: "Trace",
  sql: "SQL",
  groups: "Groups",
  schemas: "Schemas",
  events: "What happened",
  wire: "Wire",
  cluster: "Cluster",
  transactions: "Transactions",
  users: "Users",
  settings: "Settings",
  faults: "Faults",
};
export const TITLES = { ...TABS, topic: "Topic", group: "Group", schema: "Schema", find: "Find" };
const THEME = "Switch between light and dark";

const header = document.querySelector("header");
const trouble = document.getElementById("trouble");
const { style } = document.documentElement;
let servers = "";
let project = null;
let problems = 0;

style.colorScheme = localStorage.getItem("theme") ?? "";

export function showHead(view) {
  draw(view);
  header.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  view.every(3, async () => {
    try {
      const [about, events, faults] = await Promise.all([view.get("about"), getEvents(view), view.get("faults/list")]);
      servers = about.bootstrap_servers;
      project = about.project;
      problems = events.filter(isProblem).length;
      show(trouble, notices(about, faults, events));
      draw(view);
      // Every view keeps the recording alive, so that a link to a client finds its requests.
      // This comes last: behind a proxy, a POST without the token gets 403, which would hide the token form.
      await post("wire/record", {}, view.signal);
    } catch (error) {
      if (error.status === 401) show(trouble, tokenForm(view));
      else if (error.status === 0) show(trouble, h("p", error.message));
      else throw error;
    }
  });
}

function draw(view) {
  const tab = ([name, title]) =>
    h("a", { href: href(name), "aria-current": [view.name, `${view.name}s`].includes(name) ? "page" : null },
      title,
      name === "events" && problems > 0 &&
        h("b.red", ` ${problems}`, h("span.unseen", ` ongoing ${plural(problems, "problem")}`)));
  document.title = [view.query.name ?? view.query.id ?? TITLES[view.name], project, "pykbroker"].filter(Boolean).join(" · ");
  const [first, ...others] = servers.split(",");
  const address = others.length ? `${first} +${others.length}` : first;
  const label = "Find a topic, subject, group or client";
  show(header,
    button("Skip to the content", () => document.querySelector("main").focus(), { class: "skip" }),
    h("strong", "pykbroker"),
    project && h("span.project", { title: `Project ${project}` }, project),
    first && button(address, copy, { class: "plain mono", title: `Copy bootstrap.servers: ${servers}` }),
    h("nav", { "aria-label": "Views" }, Object.entries(TABS).map(tab)),
    h("form", { role: "search", onsubmit: find },
      h("input", {
        name: "match", placeholder: "Find (press /)", "aria-label": label, title: label, autocomplete: "off",
      })),
    button("◐", switchTheme, { class: "theme plain", "aria-label": THEME, title: THEME }));
}

function notices({ absent_brokers: absent, other_brokers: others }, { on }, events) {
  const leaderless = events.find((event) => event.rule === "no_controller" && !event.ended);
  return [
    leaderless && h("p", prose(leaderless.text)),
    on > 0 && h("p", h("a", { href: href("faults") }, count(on, "fault is on", "faults are on"))),
    absent.length > 0 &&
      h("p", `${named("Broker", absent)} ${plural(absent.length, "is", "are")} not available. `,
        h("a", { href: href("cluster") }, "See the cluster")),
    others.length > 0 &&
      h("p", `This page does not show the records, groups and clients of ${named("broker", others)}, `,
        `which ${plural(others.length, "was", "were")} started separately.`),
  ];
}

function tokenForm(view) {
  function onsubmit(event) {
    event.preventDefault();
    keepToken(event.currentTarget.elements.token.value.trim());
    view.refresh();
  }
  return h("form.tools", { onsubmit },
    h("span",
      sessionStorage.getItem("token") ? "That token is wrong. " : "This page needs a token. ",
      "Enter the value of --http-token. On the broker's machine, ", h("code", "pykbroker open"), " prints it."),
    h("input", { type: "password", name: "token", "aria-label": "Token", required: true, pattern: "\\s*[!-~]+\\s*" }),
    h("button.main", "Use token"));
}

const copy = () => copyText(Promise.resolve([servers, servers]));

function find(event) {
  event.preventDefault();
  location.hash = href("find", { match: event.currentTarget.elements.match.value });
  event.currentTarget.reset();
}

function switchTheme() {
  const usual = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (style.colorScheme || usual) === "dark" ? "light" : "dark";
  style.colorScheme = next === usual ? "" : next;
  localStorage.setItem("theme", style.colorScheme);
}

addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.closest("input, textarea, select, dialog")) return;
  event.preventDefault();
  header.querySelector("input").focus();
});
