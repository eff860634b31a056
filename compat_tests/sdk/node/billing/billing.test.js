// All tests pass on a healthy Kafka. The careless service ignores a failed write.
const { afterEach, test } = require("node:test");
const { Kafka, logLevel } = require("kafkajs");
const { useKafka } = require("pykbroker");

const kafka = useKafka({ topics: { orders: 1, bills: 1 }, settings: { "group.initial.rebalance.delay.ms": 0 } });
let clients = [];
afterEach(() => Promise.all(clients.map((client) => client.disconnect())));

async function start(onError) {
  await kafka.produce("orders", "tea");
  await kafka.produce("orders", "rum");
  const client = new Kafka({ brokers: kafka.brokers, logLevel: logLevel.NOTHING });
  const consumer = client.consumer({ groupId: "billing", maxWaitTimeInMs: 50 });
  const producer = client.producer();
  clients = [consumer, producer];
  await producer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const bill = ({ value }) => producer.send({ topic: "bills", messages: [{ value }] });
  await consumer.run({ eachMessage: ({ message }) => bill(message).catch(onError) });
  return consumer;
}

const bills = (onError) => async () => {
  await start(onError);
  await kafka.waitForRecords("bills", 1);
};

test("careful", bills((error) => Promise.reject(error)));
test("without a wait", async () => {
  const consumer = await start((error) => Promise.reject(error));
  await new Promise((resolve) => ["COMMIT_OFFSETS", "CRASH"].forEach((name) => consumer.on(consumer.events[name], resolve)));
});
test("careless", bills(console.error));
