// What the function of a view gets. Everything that a view begins through it ends when the view is left.

import { get } from "./api.js";
import { h, show } from "./dom.js";
import { href } from "./parts.js";

export class View {
  #life = new AbortController();
  #wakers = new Set();
  #problems = new Map();
  #alert = h("div.problem", { role: "alert" });
  element = h("div");
  signal = this.#life.signal;

  constructor(name, query, parent) {
    this.name = name;
    this.query = query;
    parent.replaceChildren(this.#alert, this.element);
  }

  show(...children) {
    show(this.element, children);
  }

  get(path, parameters) {
    return get(path, parameters, this.signal);
  }

  // Changes the query in the address, and refreshes.
  set(changes) {
    const address = href(this.name, { ...this.query, ...changes });
    this.query = Object.fromEntries(new URLSearchParams(address.split("?")[1]));
    history.replaceState(null, "", address);
    this.refresh();
  }

  refresh() {
    this.#wakers.forEach((wake) => wake());
  }

  // Runs `work` now, after each pause and at each refresh(), never twice at once. A hidden tab asks nothing.
  // `seconds` is a number, or a function that gives the next pause.
  async every(seconds, work) {
    while (!this.signal.aborted) {
      let wake;
      const woken = new Promise((resolve) => this.#wakers.add((wake = resolve)));
      if (!document.hidden) await this.#attempt(work);
      const timer = setTimeout(wake, 1000 * (typeof seconds === "function" ? seconds() : seconds));
      await woken;
      clearTimeout(timer);
      this.#wakers.delete(wake);
    }
  }

  leave() {
    this.#life.abort();
    this.refresh();
  }

  async #attempt(work) {
    try {
      await work();
      this.#problems.delete(work);
    } catch (error) {
      if (this.signal.aborted) return;
      if (error.status === undefined) reportError(error);
      // The head of the page tells of a lost connection and asks for the token.
      if (error.status !== 0 && error.status !== 401) this.#problems.set(work, error.message);
    }
    show(this.#alert, [...new Set(this.#problems.values())].map((message) => h("p", message)));
  }
}
