// The tests that all three runners can run. The last word of a test's name is the outcome that it must report.
const assert = require("node:assert/strict");

module.exports = function addTests({ afterEach, beforeAll, describe, test, useKafka, withTimeout }) {
  const kafka = useKafka();
  let cleanUp;
  afterEach(async () => {
    const action = cleanUp;
    cleanUp = undefined;
    await action?.();
  });

  test("empty passed", () => {});
  test("throws failed", () => assert.fail("no tea"));
  test("afterEach throws failed", () => void (cleanUp = () => assert.fail("no cleanup")));
  test("afterEach has the kit passed", () => void (cleanUp = () => kafka.topics()));
  withTimeout("hangs failed", () => new Promise((resolve) => setTimeout(resolve, 500)), 20);
  test("crashes the broker passed", () => kafka.call("crash"));
  test.skip("is not run", () => {});
  test("precedes a suite passed", () => {});

  describe("suite", () => {
    let error;
    beforeAll(() => kafka.topics().catch((caught) => void (error = caught)));
    test("has no kit before its tests passed", () => assert.match(error.message, /only while a test/));
    test("ends the file passed", () => kafka.topics());
  });
};
