"use strict";
// Jest passes no outcome to its hooks, so this file reads the state of jest-circus, which is Jest's default runner.

function findState() {
  const symbol = Object.getOwnPropertySymbols(globalThis).find((key) => key.description === "JEST_STATE_SYMBOL");
  return symbol && globalThis[symbol];
}

const isRunning = () => findState() !== undefined;

const findJest = () => require("@jest/globals"); // Jest provides this name to every module

const file = () => findJest().expect.getState().testPath;

const isConcurrent = (entry) => entry.mode !== "skip" && (entry.concurrent || entry.children?.some(isConcurrent));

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
    if (!test) return; // a concurrent test of another block, which has no kit
    const errors = errorsOf(test, expect.getState());
    await current.finish(errors.length > 0 ? "failed" : "passed", errors, (message) => {
      test.errors.push(Object.assign(new Error(message), { stack: message }));
    });
  }, current.hookTimeoutMs);

  // The user's afterEach hooks need the kit and can fail the test, so this one is moved to the end of the file's hooks.
  const finish = block.hooks.pop();
  beforeAll(() => {
    if (block.children.some(isConcurrent)) current.rejectConcurrency();
    state.rootDescribeBlock.hooks.push(finish);
  });
}

module.exports = { addHooks, file, isRunning };
