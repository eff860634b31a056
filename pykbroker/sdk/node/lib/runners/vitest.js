"use strict";

// Vitest stores its exports here. require() cannot load them, and import() fails if this package is a symbolic link.
const findVitest = () => globalThis.__vitest_index__ ?? findGlobals();

// With `globals: true`, the same functions are public.
const findGlobals = () => (globalThis.vitest && globalThis.beforeEach && globalThis.expect ? globalThis : undefined);

const isRunning = () => findVitest() !== undefined;

const file = () => findVitest().expect.getState().testPath;

function check() {
  // A script that a test starts inherits the variable, but it is not one of Vitest's installed files.
  const isWorker = process.env.VITEST_WORKER_ID && /node_modules.+(vitest|tinypool)/.test(process.argv[1]);
  if (isWorker && !isRunning()) {
    throw new Error(
      "useKafka() cannot find the hooks of this version of Vitest. " +
        "Set `globals: true` in Vitest's configuration, upgrade pykbroker, or call startKafka() instead.",
    );
  }
}

function outcomeOf({ result, fails }) {
  if (result.pending || result.state === "skip") return "skipped";
  return result.state === (fails ? "fail" : "pass") ? "passed" : "failed";
}

function addHooks(current) {
  const running = new Set();
  const concurrent = new Set();
  current.isConcurrent = () => concurrent.size > 0;

  findVitest().beforeEach(async ({ task, onTestFinished }) => {
    // The sequential tests of two concurrent suites overlap too.
    const isConcurrent = task.concurrent || running.size > 0;
    running.add(task);
    onTestFinished(() => [running, concurrent].forEach((tasks) => tasks.delete(task)));
    if (isConcurrent) return running.forEach((each) => concurrent.add(each));
    const names = [];
    for (let level = task; level && level !== task.file; level = level.suite) names.unshift(level.name);
    const earlierErrors = task.result.errors?.length ?? 0; // of the attempts before a retry
    // These callbacks run after all afterEach hooks, and the first to be added runs last.
    onTestFinished(() => {
      const outcome = outcomeOf(task);
      const errors = outcome === "failed" ? task.result.errors?.slice(earlierErrors) : [];
      return current.finish(outcome, errors, (message) => {
        (task.result.errors ??= []).push({ name: "pykbroker", message, stack: message });
      });
    }, current.hookTimeoutMs);
    await current.start(names);
  }, current.hookTimeoutMs);
}

module.exports = { addHooks, check, file, isRunning };
