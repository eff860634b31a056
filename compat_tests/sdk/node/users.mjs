// Prints the topics that a user sees, and the error for a wrong password.
import kafkajs from "kafkajs";
import { startKafka } from "pykbroker";

const kafka = await startKafka({ topics: ["orders"], users: { ann: "tea" } });
for (const password of ["tea", "coffee"]) {
  const sasl = { mechanism: "plain", username: "ann", password };
  const admin = new kafkajs.Kafka({ brokers: kafka.brokers, sasl, logLevel: kafkajs.logLevel.NOTHING }).admin();
  try {
    await admin.connect();
    console.log(...(await admin.listTopics()).filter((name) => !name.startsWith("_")));
  } catch (error) {
    console.log(error.name);
  }
  await admin.disconnect();
}
await kafka.close();
