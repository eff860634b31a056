"use strict";
// Jest passes no outcome to its hooks, so this file reads the state of jest-circus, which is Jest's default runner.

const { AsyncLocalStorage } = require("node:async_hooks");

function findState() {
  const symbol = Object.getOwnPropertySymbols(globalThis).find((key) => key.description === "JEST_STATE_SYMBOL");
  return symbol && globalThis[symbol];
}

const isRunning = () => findState() !== undefined;

const findJest = () => require("@jest/globals"); // Jest provides this name to every module

const file = () => findJest().expect.getState().testPath;

/** Uses only public signs. The variable is not enough, because a script that a test starts inherits it. */
function isInsideJest() {
  try {
    return Boolean(process.env.JEST_WORKER_ID && findJest());
  } catch {
    return false; // outside Jest, the module is missing or throws
  }
}

function check() {
  const state = findState();
  if (!state && !isInsideJest()) return;
  const root = state?.rootDescribeBlock;
  const lists = [state?.currentDescribeBlock?.hooks, root?.hooks, root?.children];
  if (!lists.every(Array.isArray) || !("currentlyRunningTest" in state)) {
    throw new Error(
      "useKafka() cannot read the outcomes of tests in this version of Jest, or with this `testRunner`. " +
        "Use the default runner jest-circus, upgrade pykbroker, or call startKafka() instead.",
    );
  }
}

const concurrentTests = (entry) => entry.children?.flatMap(concurrentTests) ?? (entry.concurrent ? [entry] : []);

/** Concurrent tests run no hooks, and Jest 29 runs them beside the others, so only the async context shows them. */
function markConcurrentTests(root, current) {
  const storage = new AsyncLocalStorage();
  current.isConcurrent = () => storage.getStore() === true;
  const apply = (...call) => storage.run(true, () => Reflect.apply(...call));
  for (const test of concurrentTests(root)) test.fn = new Proxy(test.fn, { apply });
}

/** Returns the test's errors, including those of snapshots and assertion counts, which Jest adds after the hooks. */
function errorsOf(test, expectState) {
  const { assertionCalls, expectedAssertionsNumber, isExpectingAssertions, suppressedErrors } = expectState;
  const errors = test.errors.map((error) => (Array.isArray(error) ? (error[0] ?? error[1]) : error));
  if (typeof expectedAssertionsNumber === "number" && assertionCalls !== expectedAssertionsNumber) {
    errors.push(`Expected ${expectedAssertionsNumber} assertions, but ${assertionCalls} were called`);
  }
  if (isExpectingAssertions && assertionCalls === 0) errors.push("Expected an assertion, but none was called");
  return [...errors, ...suppressedErrors];
}

function addHooks(current) {
  const { afterEach, beforeAll, beforeEach, expect } = findJest();
  const state = findState();
  const block = state.currentDescribeBlock;

  beforeEach(() => {
    const names = [];
    for (let level = state.currentlyRunningTest; level.parent; level = level.parent) names.unshift(level.name);
    return current.start(names);
  }, current.hookTimeoutMs);

  afterEach(async () => {
    const test = state.currentlyRunningTest;
    const errors = errorsOf(test, expect.getState());
    await current.finish(errors.length > 0 ? "failed" : "passed", errors, (message) => {
      test.errors.push(Object.assign(new Error(message), { stack: message }));
    });
  }, current.hookTimeoutMs);

  // The user's afterEach hooks need the kit and can fail the test, so this one is moved to the end of the file's hooks.
  const finish = block.hooks.pop();
  beforeAll(() => void state.rootDescribeBlock.hooks.push(finish));

  // Jest 29 starts all concurrent tests right after the file's beforeAll hooks.
  beforeAll(() => markConcurrentTests(state.rootDescribeBlock, current));
  state.rootDescribeBlock.hooks.push(block.hooks.pop());
}

module.exports = { addHooks, check, file, isRunning };
