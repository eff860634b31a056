// Traces an order in a kit that starts from a saved snapshot.
import assert from "node:assert/strict";
import { startKafka } from "pykbroker";

process.chdir(".."); // must not change which file is meant
const kafka = await startKafka({ snapshot: "bug" });
const common = { partition: 0, offset: 0, transaction: null, isWhole: true };
const order = {
  ...common, topic: "orders", timestamp: 1000, gapMs: null, foundIn: ["key"], value: null,
  groups: [{ group: "billing", isPast: true, committed: 1, members: 0 }],
};
const payment = {
  ...common, topic: "payments", timestamp: 1015, gapMs: 15, foundIn: ["orderId"], value: '{"orderId":4}',
  groups: [{ group: "shipping", isPast: false, committed: 0, members: 0 }],
};
for (const id of ["4", 4, 4n]) assert.deepEqual(await kafka.trace(id), [order, payment]);
assert.deepEqual(await kafka.trace(4, { names: ["key"], exact: true }), [order]);
await assert.rejects(kafka.trace(2 ** 53), /a safe integer/);
await kafka.resetOffsets("billing", "orders");
await kafka.resetOffsets("shipping", "payments", 1);
assert.deepEqual((await kafka.trace(4)).map(({ groups }) => groups[0].committed), [0, 1]);
await kafka.close();
