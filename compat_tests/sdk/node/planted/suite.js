// Two of these tests use code with a bug. All of them pass without a mishap.
const assert = require("node:assert/strict");
const { useKafka } = require("pykbroker");
const { placeOrder, startMailer } = require("./shop.js");

module.exports = function addTests({ afterEach, describe, test }) {
  const kafka = useKafka({ topics: { orders: 1 }, settings: { "group.initial.rebalance.delay.ms": 0 } });

  describe("mailer", () => {
    let stop;
    afterEach(() => stop());

    const mailsOnce = (options) => async () => {
      const mails = [];
      await kafka.produce("orders", "tea");
      stop = await startMailer(kafka.brokers, (order) => mails.push(order), options);
      await kafka.waitUntilConsumed("mailer", "orders");
      assert.deepEqual(mails, ["tea"]);
    };
    test("that skips duplicates", mailsOnce({ skipsDuplicates: true }));
    test("that mails everything", mailsOnce({ skipsDuplicates: false }));
  });

  describe("checkout", () => {
    const writesOnce = (options) => async () => {
      await placeOrder(kafka.brokers, "tea", options);
      assert.equal((await kafka.records("orders")).length, 1);
    };
    test("that is idempotent", writesOnce({ idempotent: true }));
    test("that only retries", writesOnce({ idempotent: false }));
  });
};
