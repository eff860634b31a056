"use strict";

const builtin = require("./builtin.js");

const RUNNERS = [require("./vitest.js"), require("./jest.js")];

/** Returns the module for the test runner of this process. node:test leaves no sign, so it is the default. */
function findRunner() {
  return RUNNERS.find((runner) => runner.isRunning()) ?? builtin;
}

/** Throws if Vitest or Jest runs without the private parts that useKafka() needs, instead of assuming node:test. */
function checkRunner() {
  for (const runner of RUNNERS) runner.check();
}

module.exports = { checkRunner, findRunner };
