// Runs producers and consumers of KafkaJS. programs.py describes the commands.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { Kafka } from "kafkajs";

const PAUSE_MS = 500;

async function produce(kafka, say, signal, topic, size) {
  const producer = kafka.producer();
  await producer.connect();
  while (!signal.aborted) {
    await producer.send({ topic, messages: [{ value: randomBytes(Number(size)) }] }).then(
      () => say("sent", size),
      (error) => say("error", error),
    );
    await setTimeout(PAUSE_MS);
  }
  await producer.disconnect();
}

async function consume(kafka, say, signal, topic, groupId, start, commits, failures) {
  const stopped = once(signal, "abort");
  const consumer = kafka.consumer({ groupId });
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => say("assigned", payload.memberAssignment[topic]?.length ?? 0));
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: start === "earliest" });
  await consumer.run({
    autoCommit: commits === "commit",
    async eachMessage({ message }) {
      say("got", message.offset);
      if (message.offset === "1" && failures-- > 0) throw new Error("cannot process the record");
    },
  });
  await stopped;
  await consumer.disconnect();
}

const jobs = new Map();
for await (const line of createInterface({ input: process.stdin })) {
  const [name, action, servers, ...rest] = line.split(" ");
  if (action === "stop") {
    jobs.get(name).abort();
    continue;
  }
  jobs.set(name, new AbortController());
  const say = (event, detail = "") => console.log(`${name} ${event} ${detail}`);
  const run = { produce, consume }[action];
  run(new Kafka({ brokers: servers.split(",") }), say, jobs.get(name).signal, ...rest)
    .catch((error) => say("error", error))
    .then(() => say("closed"));
}
process.exit();
