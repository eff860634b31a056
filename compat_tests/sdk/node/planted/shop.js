const { Kafka, logLevel } = require("kafkajs");

/** Calls `send` for each order. If `skipsDuplicates` is false, it has a bug. Returns a function that stops it. */
async function startMailer(brokers, send, { skipsDuplicates }) {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } });
  const consumer = kafka.consumer({ groupId: "mailer", maxWaitTimeInMs: 50 });
  const sent = new Set();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({
    async eachMessage({ message }) {
      const order = message.value.toString();
      if (skipsDuplicates && sent.has(order)) return;
      sent.add(order);
      send(order);
    },
  });
  return () => consumer.disconnect();
}

/** Writes an order. If `idempotent` is false, it has a bug. */
async function placeOrder(brokers, order, { idempotent }) {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20 } });
  const producer = kafka.producer({ idempotent, retry: { initialRetryTime: 20, retries: 20 } });
  await producer.connect();
  try {
    await producer.send({ topic: "orders", messages: [{ value: order }] });
  } finally {
    await producer.disconnect();
  }
}

module.exports = { placeOrder, startMailer };
