// The object that a view's function gets. All work started through it is cancelled when the user leaves the view.

import { get } from "./api.js";
import { h, prose, show } from "./dom.js";
import { href } from "./parts.js";

export class View {
  #life = new AbortController();
  #wakers = new Set();
  #problems = new Map();
  #denied = new Set();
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
    if (this.signal.aborted) return; // the address belongs to another view by now
    const address = href(this.name, { ...this.query, ...changes });
    this.query = Object.fromEntries(new URLSearchParams(address.split("?")[1]));
    history.replaceState(null, "", address);
    this.refresh();
  }

  refresh() {
    this.#wakers.forEach((wake) => wake());
  }

  // Runs `work` now, after each pause and at each refresh(), never concurrently. A hidden tab does not poll.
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
      this.#denied.delete(work);
    } catch (error) {
      if (this.signal.aborted) return;
      if (error.status === undefined) reportError(error);
      // The page's header reports a lost connection and prompts for the token.
      if (error.status !== 0 && error.status !== 401) this.#problems.set(work, error.message);
      if (error.status === 401) this.#denied.add(work);
    }
    this.element.hidden = this.#denied.size > 0;
    show(this.#alert, [...new Set(this.#problems.values())].map((message) => h("p", prose(message))));
  }
}
