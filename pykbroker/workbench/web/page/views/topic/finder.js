// One page of a topic's records, which covers the offsets from `low` to before `high` of each partition.

import { post } from "../../lib/api.js";
import { numberOf, zoneFor } from "../../lib/typed.js";
import { Notices } from "./notices.js";

const ROWS = 50;

export class Finder {
  #view;
  #topicId;
  #signature;
  #hasBegun;

  constructor(view, draw) {
    this.#view = view;
    this.draw = draw;
    view.every(1, () => this.#work());
  }

  get question() {
    const { name: topic, key, text, where, at, partition, key_type } = this.#view.query;
    const start = { at: at?.trim(), ...(at && zoneFor(at)) };
    return { topic, key, text, where: where?.trim(), ...start, partition: numberOf(partition), key_type };
  }

  get isFiltered() {
    const { key, text, where } = this.question;
    return Boolean(key || text || where);
  }

  get schemas() {
    return JSON.parse(localStorage.getItem(`avro ${this.#view.query.name}`)) ?? {};
  }

  set schemas(schemas) {
    localStorage.setItem(`avro ${this.#view.query.name}`, JSON.stringify(schemas));
    this.restart();
  }

  // Rows must not move while the user reads them.
  get isHeld() {
    return Boolean(this.opened || document.querySelector(".records tbody :focus-visible"));
  }

  follow(topicId) {
    if (topicId === this.#topicId) return;
    this.#topicId = topicId;
    this.restart();
  }

  restart() {
    this.#signature = null;
    this.#view.refresh();
  }

  turn(isForward) {
    this.isLive = false;
    const from = isForward ? this.page.high : this.page.low;
    this.#begin(isForward, from);
    const offsets = Object.entries(from).map((pair) => pair.join("-")).join("_");
    this.#view.set({ newer: isForward ? offsets : null, older: isForward ? null : offsets });
  }

  search(isSearching) {
    Object.assign(this.page, { isSearching, isStopped: !isSearching });
    this.#view.refresh();
    this.draw();
  }

  async open(record, cut = 20_000) {
    Object.assign(this, { opened: record, groups: [] });
    this.draw();
    if (!record) return;
    const found = await this.reload(record, cut);
    if (this.opened === record) this.opened = { ...found, cut };
    this.#view.refresh();
  }

  async reload(record, cut) {
    return (await this.#again([record], cut))[0] ?? record;
  }

  // Reloads the records from the first to the last of these rows.
  async #again(rows, cut) {
    const [{ partition }] = rows;
    const offsets = rows.map((row) => row.offset);
    const range = { low: { [partition]: Math.min(...offsets) }, high: { [partition]: Math.max(...offsets) + 1 } };
    return (await this.#ask({ ...this.question, partition, ...range, cut, quick: true, oldest_first: true })).records;
  }

  // Group offsets and transaction states can change while the rows are shown.
  async #update({ rows }) {
    const { opened, question: { topic } } = this;
    const groups = opened && await this.#view.get("topics/positions", { topic, partition: opened.partition });
    if (opened === this.opened) this.groups = groups;
    const open = [...Map.groupBy(rows.filter((row) => row.transaction === "open"), (row) => row.partition).values()];
    for (const some of open.slice(-4)) {
      const now = await this.#again(some, 0);
      for (const row of some) row.transaction = (now.find((one) => one.offset === row.offset) ?? row).transaction;
    }
  }

  async #ask(question) {
    const { notices } = this;
    const step = await post("records/find", { ...question, ...this.schemas }, this.#view.signal);
    notices.add(step);
    return step;
  }

  #begin(isForward, from) {
    this.opened = null;
    const range = { low: { ...from }, high: { ...from } };
    this.page = { rows: [], isForward, isTurned: Boolean(from), ...range, searched: 0, skipped: 0, isSearching: true };
  }

  // The address names the page that was turned to. That applies when the view opens, and not to a new search.
  #beginFirstPage() {
    const { newer, older } = this.#view.query;
    const offsets = newer ?? older;
    if (!this.#hasBegun && /^\d+-\d+(_\d+-\d+)*$/.test(offsets)) {
      this.isLive = false;
      this.#begin(Boolean(newer), Object.fromEntries(offsets.split("_").map((pair) => pair.split("-").map(numberOf))));
    } else {
      this.#begin(this.isOldestFirst);
      if (offsets) this.#view.set({ newer: null, older: null });
    }
    this.#hasBegun = true;
  }

  async #work() {
    while (this.#topicId) {
      const signature = JSON.stringify(this.question);
      if (signature !== this.#signature) {
        this.#signature = signature;
        this.notices = new Notices();
        this.isOldestFirst = Boolean(this.question.at);
        this.isLive = !this.isOldestFirst;
        this.#beginFirstPage();
      }
      const { page } = this;
      try {
        if (page.isSearching) await this.#step(page);
        else if (this.isLive && !this.isHeld && !page.isStopped && !page.problem) await this.#tail(page);
        await this.#update(page);
      } catch (error) {
        if (error.status !== 400) throw error;
        Object.assign(page, { problem: error.message, isSearching: false });
      }
      this.draw();
      if (!this.page.isSearching) return;
    }
  }

  async #step(page) {
    const { isForward } = page;
    const [ahead, behind] = isForward ? ["high", "low"] : ["low", "high"];
    const way = { [behind]: page[ahead], oldest_first: isForward, ...(!isForward && { at: "" }) };
    const step = await this.#ask({ ...this.question, ...way, limit: ROWS - page.rows.length });
    if (isForward === this.isOldestFirst) page.rows.push(...step.records);
    else page.rows.unshift(...step.records.reverse());
    Object.assign(page[ahead], step[ahead]);
    page[behind] = { ...step[behind], ...page[behind] };
    page.older = isForward ? page.older ?? step.older : step.older;
    Object.assign(page, { left: step.left, absent: step.absent, searched: page.searched + step.searched });
    if (!step.left || page.rows.length === ROWS) page.isSearching = page.isStopped = false;
  }

  // Searches one quick step back from the end, so the cost is independent of the rate. Slow steps repeat less often.
  // A filtered view skips nothing until its page is full.
  async #tail(page) {
    const began = performance.now();
    if (began < page.restsUntil) return;
    const question = { ...this.question, low: page.high };
    let step = await this.#ask({ ...question, limit: ROWS, quick: true });
    while (this.isFiltered && step.left && step.records.length < ROWS) {
      if (this.isHeld || !this.isLive || JSON.stringify(this.question) !== this.#signature) return;
      const next = await this.#ask({ ...question, high: step.low, limit: ROWS - step.records.length });
      const records = [...step.records, ...next.records];
      step = { ...next, records, high: { ...next.high, ...step.high }, searched: step.searched + next.searched };
    }
    page.restsUntil = began + Math.min(5000, 20 * (performance.now() - began));
    if (this.isHeld || !this.isLive) return;
    Object.assign(page.high, step.high);
    Object.assign(page, { absent: step.absent, skipped: page.skipped + step.left, searched: page.searched + step.searched });
    page.rows = [...step.records, ...page.rows.filter((row) => !(row.offset < step.start[row.partition]))];
    for (const { partition, offset } of page.rows.splice(ROWS)) {
      page.low[partition] = Math.max(page.low[partition] ?? 0, offset + 1);
      page.older += 1;
    }
    if (step.records.length === ROWS) Object.assign(page, { low: { ...page.low, ...step.low }, older: step.older });
  }
}
