// Collects the field filter's notices over the steps of one search.

const MAX_NOTICES = 10; // a live search never ends

export class Notices {
  #texts = new Map();
  #resolved = new Set();

  add({ notices, resolved }) {
    for (const { doubt, text } of notices) {
      if (doubt || this.#texts.size < MAX_NOTICES) this.#texts.set(doubt ?? text, text);
    }
    for (const doubt of resolved) this.#resolved.add(doubt);
  }

  // A doubt, such as a missing field, is left out once any step has resolved it.
  get texts() {
    return [...this.#texts].filter(([doubt]) => !this.#resolved.has(doubt)).map(([, text]) => text);
  }
}
