import assert from "node:assert/strict";
import { afterEach, before, describe, test } from "node:test";
import { useKafka } from "pykbroker";
import addTests from "./common.js";

const withTimeout = (name, run, timeout) => test(name, { timeout }, run);
addTests({ afterEach, beforeAll: before, describe, test, useKafka, withTimeout });

test("skips itself skipped", (t) => t.skip());
test("t.after throws failed", (t) => t.after(() => assert.fail("late")));
test("subtest throws failed", (t) => t.test("subtest", () => assert.fail("inner")));
test("fakes timers and fetch passed", (t) => {
  t.mock.timers.enable();
  t.mock.method(globalThis, "fetch", () => assert.fail("fetch"));
});
