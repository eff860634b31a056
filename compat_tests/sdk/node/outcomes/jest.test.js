const { useKafka } = require("pykbroker");

require("./common.js")({ afterEach, beforeAll, describe, test, useKafka, withTimeout: test });

test("counts assertions failed", () => expect.assertions(1));
test("has no assertion failed", () => expect.hasAssertions());
test("snapshot failed", () => expect(1).toMatchInlineSnapshot(`2`));
test.failing("expected failure passed", () => expect(1).toBe(2));
test.failing("missing failure failed", () => {});
test("fakes timers and fetch passed", () => {
  jest.useFakeTimers();
  globalThis.fetch = undefined;
});
test("follows the fakes passed", () => {});
