// The Wire view: each client's requests and responses, live or from a saved file.

import { post } from "../lib/api.js";
import { h, prose } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { button, choice, empty, filter, toast } from "../lib/parts.js";
import { clientFacts, clientList, keyOf, recentClients, requestTable } from "./wire/lists.js";
import { Live, Saved, save } from "./wire/sources.js";

const PAGE = 60;

export default function (view) {
  const wire = new Wire(view);
  // Rows must not move while the user navigates them by keyboard.
  view.element.addEventListener("focusin", ({ target }) => {
    if (!wire.isPaused && target.matches("tbody :focus-visible")) wire.pause();
  });
  // A flood replaces all rows each time, which costs the broker most and is hard to read.
  view.every(() => (wire.found?.requests.some((row) => row.is_before_gap) ? 3 : 1.5), () => wire.loadRequests());
  view.every(3, () => wire.loadClients());
}

class Wire {
  clients = { total: null, clients: [] };
  recent = null; // the account of recent clients, and the client that it was loaded for
  found = null;
  asked = null; // the query whose result is in `found`
  filters = null; // changing the filters returns to the first page
  pages = []; // start of each page up to the current one; empty while the list is live
  opened = new Map();
  recordsAll = false;
  isSaving = false;
  problem = "";

  constructor(view) {
    this.view = view;
    this.source = new Live(view);
  }

  get isPaused() {
    return this.pages.length > 0;
  }

  get wanted() {
    const { client, unnamed, api, topic, errors, quiet } = this.view.query;
    return { client: unnamed ? "" : client, api, topic, errors_only: Boolean(errors), hide_routine: Boolean(quiet) };
  }

  get question() {
    return JSON.stringify({ ...this.wanted, before: this.pages.at(-1), limit: PAGE });
  }

  async loadRequests() {
    const { source, wanted } = this;
    if (this.filters !== JSON.stringify(wanted)) this.pages.splice(1);
    this.filters = JSON.stringify(wanted);
    const { question } = this;
    if (!this.isPaused || question !== this.asked || this.found.unsearched) {
      const found = await source.requests(JSON.parse(question));
      if (source !== this.source || question !== this.question) return;
      Object.assign(this, { found, asked: question });
    }
    for (const row of this.opened.values()) {
      if (row.is_waiting && !row.problem) await this.loadDetail(row);
    }
    this.draw();
  }

  async loadClients() {
    const { source } = this;
    if (this.recordsAll) await post("wire/record", { every_request_of: this.wanted.client }, this.view.signal);
    const clients = await source.clients(this.view.query.match);
    if (source === this.source) this.clients = clients;
    this.draw();
    await this.loadRecent();
  }

  async loadRecent() {
    const { source } = this;
    const { client } = this.wanted;
    const account = await source.recent(client);
    if (source === this.source) this.recent = { client, account };
    this.draw();
  }

  async loadDetail(row) {
    const whole = await this.source.detail(row).catch((error) => ({ ...row, problem: error.message }));
    if (this.opened.has(keyOf(row))) this.opened.set(keyOf(row), whole);
  }

  // Opening a request pauses the list, so that new rows do not push it out of view.
  async toggle(row) {
    if (!this.opened.delete(keyOf(row))) {
      this.opened.set(keyOf(row), row);
      this.pause();
      await this.loadDetail(row);
    }
    this.draw();
  }

  pause() {
    if (!this.isPaused) {
      const isCurrent = this.asked === this.question;
      this.pages = [Math.max(Date.now() * 1000, (this.found?.requests[0]?.id ?? 0) + 1)];
      if (isCurrent) this.asked = this.question;
    }
    this.draw();
  }

  turnTo(pages) {
    this.pages = pages;
    this.opened.clear();
    this.view.refresh();
  }

  older() {
    this.pause();
    this.turnTo([...this.pages, this.found.older]);
  }

  choose(client) {
    this.recordsAll = false;
    if (this.opened.size) this.turnTo([]);
    this.view.set({ client, unnamed: client === "" ? 1 : null });
  }

  use(source) {
    Object.assign(this, { source, recent: null, found: null, asked: null, problem: "" });
    this.turnTo([]);
    this.choose(null);
    this.view.set({ api: null, topic: null, errors: null, quiet: null, match: null });
    this.view.element.querySelectorAll("input[type=search], select").forEach((control) => (control.value = ""));
  }

  async open(input) {
    const [file] = input.files;
    try {
      if (file) this.use(await Saved.read(file));
    } catch (error) {
      this.problem = error.message;
    }
    input.value = "";
    this.draw();
  }

  async save() {
    if (this.isSaving) return;
    this.isSaving = true;
    this.draw();
    try {
      toast(await save(this.source, { ...this.wanted, before: this.pages[0] }));
    } finally {
      this.isSaving = false;
      this.draw();
    }
  }

  draw() {
    const { view, clients, wanted } = this;
    const chosen = clients.clients.find((one) => one.name === wanted.client);
    view.show(
      h("h1", "Wire"),
      h("p.dim", { role: "status" }, this.state()),
      this.tools(),
      h("p.red", { role: "alert" }, prose(this.problem)),
      h("div.wire",
        clientList(view, clients, wanted.client, (client) => this.choose(client)),
        h("section", { "aria-label": "Client activity" },
          wanted.client != null && clientFacts(wanted.client, chosen),
          this.recent && this.recent.client === wanted.client && recentClients(this.recent.account, wanted.client),
          this.found && [this.gaps(), this.list(), this.foot()])));
  }

  state() {
    if (this.source.name) return `From the file ${this.source.name}.`;
    if (this.isPaused) return "Paused. The brokers keep recording.";
    return "The clients' Kafka requests and their responses since this page was opened, newest first.";
  }

  tools() {
    const { view } = this;
    const apis = [...new Set([...(this.found?.apis ?? []), view.query.api])].filter(Boolean);
    const flag = (name, label) =>
      switchButton(name, label, view.query[name], (on) => view.set({ [name]: on ? 1 : null }));
    return h("div.tools",
      choice(view, "api", "API", [["", "All APIs"], ...apis.map((api) => [api, api])]),
      filter(view, "topic", "Topic"),
      flag("errors", "Errors only"),
      flag("quiet", "Hide heartbeats and empty fetches"),
      h("span.push"),
      this.mainButton(),
      button(this.isSaving ? "Downloading…" : "Download requests", () => this.save(),
        { "aria-disabled": this.isSaving }),
      button("Open file", (event) => event.currentTarget.nextSibling.click()),
      h("input", { type: "file", hidden: true, accept: ".json", onchange: (event) => this.open(event.currentTarget) }));
  }

  mainButton() {
    const main = { key: "main", class: "main" };
    if (this.source.name) return button("Close the file", () => this.use(new Live(this.view)), main);
    if (this.isPaused) return button("Resume", () => this.turnTo([]), main);
    return button("Pause", () => this.pause(), { key: "main" });
  }

  gaps() {
    const recordAll = (on) => {
      this.recordsAll = on;
      this.view.refresh();
    };
    const remedy = this.wanted.client == null
      ? h("span.dim", "Choose a client to record all of its requests.")
      : switchButton("all", "Record every request of this client (slows the broker)", this.recordsAll, recordAll);
    return (this.found.has_gaps || this.recordsAll) && h("div.gaps.tools",
      h("span.amber", "Very busy clients are sampled. Dashed lines mark where requests were left out."),
      !this.source.name && remedy);
  }

  list() {
    const { client, ...filters } = this.wanted;
    const { requests, unsearched } = this.found;
    if (requests.length) return requestTable(requests, this.opened, client == null, (row) => this.toggle(row));
    if (unsearched) return empty("No request matches the filter so far.");
    if (this.source.name || Object.values(filters).some(Boolean)) return empty("No request matches the filter.");
    if (this.isPaused) return empty("No request from before the pause is kept. Resume to see newer ones.");
    if (client != null) return empty("This client has sent nothing since the page was opened.");
    return empty("No request is recorded. Requests appear here when a client reaches a running broker.");
  }

  foot() {
    const { older, unsearched, forgotten } = this.found;
    return h("div.tools",
      (older != null || this.pages.length > 1) && [
        button("Newer", () => this.turnTo(this.pages.slice(0, -1)), { disabled: this.pages.length < 2 }),
        button("Older", () => this.older(), { disabled: older == null }),
      ],
      unsearched > 0 && h("span.amber", `${count(unsearched, "request")} not searched yet.`),
      forgotten > 0 && h("span.dim", `${count(forgotten, "older request")} discarded to save memory.`));
  }
}

function switchButton(name, label, isOn, change) {
  return button(label, () => change(!isOn), { name, "aria-pressed": Boolean(isOn) });
}
