// Reads and writes an order with Node's stock serializers, and prints what it read as JSON, by topic.
// The task comes as JSON on standard input: see test_serializers.py.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

// Both registry clients are CommonJS, and must share one copy of the Protobuf runtime with this program.
const require = createRequire(import.meta.url);
const { Kafka, logLevel, Partitioners } = require("kafkajs");
const confluent = require("@confluentinc/schemaregistry");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");
const protobuf = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");

const task = JSON.parse(readFileSync(0, "utf8"));
const { VALUE } = confluent.SerdeType;
const files = protobuf.fromBinary(FileDescriptorSetSchema, Buffer.from(task.descriptors, "base64"));
const Order = protobuf.createFileRegistry(files).getMessage("shop.Basket.Order");
const PREFIXES = { AVRO: "Avro", JSON: "Json", PROTOBUF: "Protobuf" };

// Each call gets a new client, so that the schemas come from the registry and not from a cache.
const newClient = () => new confluent.SchemaRegistryClient({ baseURLs: [task.url] });

const libraries = {
  confluent: {
    async encode({ topic, kind, place }) {
      const [client, headers] = [newClient(), {}];
      const settings = place === "header" ? { schemaIdSerializer: confluent.HeaderSchemaIdSerializer } : {};
      let order = task.order;
      if (kind === "PROTOBUF") {
        Object.assign(settings, { autoRegisterSchemas: true, registry: protobuf.createMutableRegistry(Order) });
        order = protobuf.fromJson(Order, order);
      } else {
        const [name, customer, schema] = task.texts[kind];
        const subject = `${topic}-customer`;
        await client.register(subject, { schemaType: kind, schema: customer });
        const references = [{ name, subject, version: 1 }];
        await client.register(`${topic}-value`, { schemaType: kind, schema, references });
        settings.useLatestVersion = true;
      }
      const serializer = new confluent[`${PREFIXES[kind]}Serializer`](client, VALUE, settings);
      return { value: await serializer.serialize(topic, order, headers), headers };
    },
    async decode({ topic, kind }, { value, headers }) {
      const deserializer = new confluent[`${PREFIXES[kind]}Deserializer`](newClient(), VALUE, { validate: true });
      const order = await deserializer.deserialize(topic, value, headers);
      return JSON.parse(JSON.stringify(order, (key, each) => (key === "$typeName" ? undefined : each)));
    },
  },
  kafkajs: {
    async encode({ topic, kind }) {
      const registry = new SchemaRegistry({ host: task.url });
      const [name, customer, schema] = task.texts[kind];
      const subject = `${topic}-customer`;
      await registry.register({ type: kind, schema: customer }, { subject });
      const references = [{ name, subject, version: 1 }];
      const { id } = await registry.register({ type: kind, schema, references }, { subject: `${topic}-value` });
      return { value: await registry.encode(id, task.order) };
    },
    decode: (_, { value }) => new SchemaRegistry({ host: task.url }).decode(value),
  },
};

const kafka = new Kafka({ brokers: [task.bootstrap], logLevel: logLevel.NOTHING });

async function firstRecords(topics) {
  const records = new Map();
  const consumer = kafka.consumer({ groupId: "node", maxWaitTimeInMs: 50 });
  await consumer.connect();
  await consumer.subscribe({ topics: [...topics], fromBeginning: true });
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ topic, message }) => {
      if (records.set(topic, message).size === topics.size) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  await consumer.disconnect();
  return records;
}

const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
await producer.connect();
for (const job of task.write) {
  await producer.send({ topic: job.topic, messages: [{ partition: 0, ...(await libraries[job.library].encode(job)) }] });
}
await producer.disconnect();

const records = await firstRecords(new Set(task.read.map((job) => job.topic)));
const orders = { confluent: {}, kafkajs: {} };
for (const job of task.read) {
  orders[job.library][job.topic] = await libraries[job.library].decode(job, records.get(job.topic));
}
console.log(JSON.stringify(orders));
