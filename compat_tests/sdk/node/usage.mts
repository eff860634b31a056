// Only compiled: each part of the package's types is used once, and typical mistakes are errors.
import { Kafka } from "kafkajs";
import { type KafkaRecord, type Kit, type TracedRecord, startKafka, useKafka } from "pykbroker";

const kafka: Kit = useKafka({ topics: { orders: 2 }, settings: { "auto.create.topics.enable": false } });
new Kafka({ brokers: kafka.brokers });
const topic: string = await kafka.createTopic("audit", { partitions: 2, replicas: 1 });
const written: KafkaRecord = await kafka.produce(topic, { id: 1n }, { key: Buffer.of(1), headers: [["a", "b"]] });
const [first] = await kafka.waitForRecords(topic, 1, { timeoutMs: 500 });
await kafka.records(topic, { partition: written.partition, committed: false });
await kafka.waitUntilConsumed("mailer", first.topic);
const fault = await kafka.call<{ id: number }>("fail", { api: "Produce" });

const started = await startKafka({ topics: await kafka.topics(), partitions: fault.id, brokers: 3 });
useKafka({ users: { ann: "tea" }, snapshot: "bug.zip" });
const traced: TracedRecord[] = await kafka.trace(4n, { names: ["key"], topics: "orders*", start: "5m", exact: true });
console.log(traced.map(({ foundIn, groups }) => [foundIn.join(), groups.filter((commit) => commit.isPast)]));
(await kafka.generate("orders", { id: "o-{n}" }, 5, { key: "id", over: "2h" })) satisfies number;
const [{ total }] = await kafka.sql<{ total: number }>("select ? as total", [1n], { skipUndecodable: true });
console.log(total.toFixed());
console.log(started.bootstrapServers.split(","), new URL(started.schemaRegistryUrl));
await started.close();

// @ts-expect-error useKafka() closes its kits itself
await kafka.close();
// @ts-expect-error the option is timeoutMs
await kafka.waitForRecords(topic, 1, { timeout: 5 });
// @ts-expect-error a tombstone has no value
console.log(first.value.length);
