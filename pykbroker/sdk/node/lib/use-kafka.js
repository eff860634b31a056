"use strict";
// Gives each test its own kit. The files in runners/ connect this to the hooks of each test runner.

const { stripVTControlCharacters } = require("node:util");
const { createKit, publicKit } = require("./kit.js");
const { checkRunner, findRunner } = require("./runners/index.js");

// Under shaking, the broker lets the clients settle before it responds. This is the longest delay that a timer takes.
const HOOK_TIMEOUT_MS = 2 ** 31 - 1;
const MAX_ERROR_CHARACTERS = 8000;
const CONCURRENT =
  "useKafka() cannot tell concurrent tests apart. Run these tests one after the other, or call startKafka() in each.";
const NO_TEST =
  "useKafka() has a kit only while a test of Vitest, Jest or node:test runs, and in its beforeEach and afterEach " +
  "hooks. Call useKafka() before you declare those hooks. For a kit that several tests share, call startKafka().";

/** The kit of the running test. */
class CurrentKit {
  hookTimeoutMs = HOOK_TIMEOUT_MS;
  /** Returns whether the caller may be a concurrent test. Each runner sets it. */
  isConcurrent = () => false;
  #options;
  #kit;
  #isTestRunning = false;

  constructor(options) {
    this.#options = options;
  }

  get() {
    if (this.isConcurrent()) throw new Error(CONCURRENT);
    if (!this.#kit || !this.#isTestRunning) throw new Error(NO_TEST);
    return this.#kit;
  }

  /** Starts the kit of a test. `names` are those of the test's suites and its own. */
  async start(names) {
    this.#isTestRunning = true;
    this.#kit = await createKit(this.#options, names);
  }

  /** Hides the kit, which still awaits its test's outcome, from the code that runs between two tests. */
  hide() {
    this.#isTestRunning = false;
  }

  /** Reports the outcome, and returns the diagnoses of a failed test. Does nothing if the kit has not started. */
  async report(outcome, errors = []) {
    const text = stripVTControlCharacters(errors.map(describe).join("\n")).slice(0, MAX_ERROR_CHARACTERS);
    return (await this.#kit?.report(outcome, text.toWellFormed() || null)) ?? "";
  }

  async checkBrokers() {
    await this.#kit?.call("check_brokers");
  }

  async delete() {
    const kit = this.#kit;
    this.#kit = undefined;
    this.#isTestRunning = false;
    await kit?.delete();
  }

  /** Reports the outcome, passes any diagnoses to `show`, and deletes the kit. */
  async finish(outcome, errors, show) {
    try {
      const diagnoses = await this.report(outcome, errors);
      if (diagnoses) show(diagnoses);
    } finally {
      await this.delete();
    }
  }
}

/** Returns an error's message, and the first place of its stack that is in the user's code. */
function describe(error) {
  if (typeof error?.message !== "string") return String(error);
  const isUsers = (line) => /^\s+at .*:\d+/.test(line) && !/node_modules|node:/.test(line) && !line.includes(__dirname);
  const place = String(error.stack).split("\n").find(isUsers);
  return [`${error.name ?? "Error"}: ${error.message}`, place].filter(Boolean).join("\n");
}

function useKafka(options) {
  checkRunner();
  const current = new CurrentKit(options);
  findRunner().addHooks(current);
  return publicKit(() => current.get());
}

module.exports = { useKafka };
