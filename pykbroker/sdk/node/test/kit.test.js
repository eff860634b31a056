"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { describe, test } = require("node:test");
const { startKafka, useKafka } = require("..");
const json = require("../lib/json.js");

describe("a kit", () => {
  const kafka = useKafka({ topics: ["orders"], partitions: 2 });

  test("has the topics of its options", async () => {
    assert.equal(await kafka.createTopic("audit", { partitions: 3 }), "audit");
    assert.deepEqual((await kafka.topics()).sort(), ["audit", "orders"]);
    assert.equal((await kafka.produce("audit", "a", { partition: 2 })).partition, 2);
    assert.equal((await kafka.produce("orders", "a", { partition: 1 })).partition, 1);
  });

  test("generates records", async () => {
    assert.equal(await kafka.generate("orders", { orderId: "o-{n}" }), 10);
    assert.equal(await kafka.generate("orders", { orderId: "o-{n}" }, 1, { key: "orderId" }), 1);
    assert.ok((await kafka.records("orders")).some(({ key }) => key === "o-11"));
  });

  test("runs SQL with exact values", async () => {
    const id = 2n ** 53n + 1n;
    await kafka.produce("orders", { id }, { timestamp: 2000 });
    await kafka.produce("orders", "{broken");
    const query = "select id, 1.10 as price from orders where id = ? and _timestamp > ?";
    assert.deepEqual(await kafka.sql(query, [id, new Date(1000)], { skipUndecodable: true }), [{ id, price: "1.10" }]);
    assert.match((await kafka.call("notices")).join(), /Left out 1 record of orders/);
  });

  test("has nothing of the previous test", async () => {
    assert.deepEqual(await kafka.topics(), ["orders"]);
    assert.deepEqual(await kafka.records("orders"), []);
  });

  test("has no records in a misspelled topic", async () => {
    assert.deepEqual(await kafka.records("ordres"), []);
  });

  test("rejects calls while it is stopped, instead of returning nothing", async () => {
    await kafka.call("stop");
    await assert.rejects(kafka.records("orders"), /no broker/);
    await assert.rejects(kafka.call("committed", { group: "g", topic: "orders" }), /has no coordinator/);
    await assert.rejects(kafka.call("clear"), /is stopped/);
  });

  test("keeps bytes, text and tombstones", async () => {
    const bytes = Buffer.from([0xff, 0x00]);
    await kafka.produce("orders", new Uint8Array([1, 0xff, 0]).subarray(1), { key: "größe", headers: { id: bytes } });
    await kafka.produce("orders", null, { key: bytes });
    const records = await kafka.waitForRecords("orders", 2);
    assert.deepEqual(
      records.map(({ key, value, headers }) => [key, value, headers]),
      [
        ["größe", bytes, [["id", bytes]]],
        [bytes, null, []],
      ],
    );
  });

  test("keeps 64-bit integers, also through a schema", async () => {
    const id = 2n ** 63n - 1n;
    assert.equal((await kafka.produce("orders", { id })).value, `{"id":${id}}`);
    await fetch(`${kafka.schemaRegistryUrl}/subjects/ids/versions`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ schema: '"long"' }),
    });
    const record = await kafka.produce("orders", id, { key: 7, schema: "ids", keySchema: "ids" });
    assert.deepEqual([record.decoded, record.decodedKey], [id, 7]);
  });

  test("writes any other value as JSON", async () => {
    for (const [value, text] of [
      [{ base64: "aGk=" }, '{"base64":"aGk="}'],
      [new Date(0), '"1970-01-01T00:00:00.000Z"'],
      [new Map([[1, new Set([2n])]]), '{"1":[2]}'],
      [{ absent: undefined, bytes: Buffer.from("hi") }, '{"bytes":{"base64":"aGk="}}'],
      [false, "false"],
    ]) {
      const record = await kafka.produce("orders", value, { key: value, headers: { a: value } });
      assert.deepEqual([record.value, record.key, record.headers], [text, text, [["a", text]]]);
    }
  });

  test("takes headers and timestamps as KafkaJS has them", async () => {
    const object = { a: ["x", Buffer.from("y")], absent: undefined, b: null };
    for (const headers of [object, Object.entries(object), new Map(Object.entries(object))]) {
      const record = await kafka.produce("orders", "tea", { headers });
      assert.equal(JSON.stringify(record.headers), '[["a","x"],["a","y"],["b",null]]');
    }
    for (const timestamp of [1500, 1500n, "1500", new Date(1500)]) {
      assert.equal((await kafka.produce("orders", "tea", { timestamp })).timestamp, 1500);
    }
  });

  test("takes timeouts in milliseconds, and rejects with the broker's message", async () => {
    await kafka.produce("orders", "tea");
    await assert.rejects(kafka.waitForRecords("orders", 2, { timeoutMs: 10 }), /0\.01 s/);
    await assert.rejects(kafka.waitUntilConsumed("mailer", "orders", { timeoutMs: 10 }), /mailer/);
    await assert.rejects(kafka.call("create_topics"), /create_topic\b/);
  });

  test("rejects what it would otherwise drop or change", async () => {
    await assert.rejects(kafka.waitForRecords("orders", 1, { timeout: 5000 }), /timeoutMs/);
    await assert.rejects(kafka.waitForRecords("orders", 1, { where: () => false }), /"where" is a function/);
    await assert.rejects(kafka.waitForRecords("orders", 1, 5000), /must be an object/);
    await assert.rejects(kafka.produce("orders"), /undefined/);
    await assert.rejects(kafka.produce("orders", { price: NaN }), /"price" is NaN/);
    await assert.rejects(kafka.produce("orders", "tea", { kye: "a" }), /kye/);
    await assert.rejects(kafka.produce("orders", "tea", { value: "coffee" }), /"value" is not an option/);
    await assert.rejects(kafka.waitForRecords("orders", 1, { timeoutMs: null }), /timeoutMs/);
    const lossy = [new Date("oops"), [undefined], Symbol(), new Error("a"), new Map([[{}, 1]]), new Blob(["a"]), /a/];
    for (const item of [...lossy, Promise.resolve(), [1].values(), Object(NaN)]) {
      await assert.rejects(kafka.produce("orders", { item }), /"item" is .* JSON cannot hold/);
    }
    for (const timestamp of [new Date("oops"), NaN, 1.5, "", "2024-01-01"]) {
      await assert.rejects(kafka.produce("orders", "tea", { timestamp }), /timestamp must be/);
    }
    for (const headers of [5, "ab", ["ab"], [{ a: "x" }], Promise.resolve({})]) {
      await assert.rejects(kafka.produce("orders", "tea", { headers }), /headers/);
    }
    assert.deepEqual(await kafka.records("orders"), []);
  });
});

test("startKafka() starts separate kits, which can be closed twice", async () => {
  const [one, three] = await Promise.all([startKafka(), startKafka({ brokers: 3 })]);
  assert.deepEqual([one.brokers.length, three.brokers.length], [1, 3]);
  assert.equal(three.brokers.join(), three.bootstrapServers);
  await Promise.all([one.close(), one.close(), three.close()]);
  await assert.rejects(one.topics(), /there is no kit/);
});

test("a kit of Kafka 3 accepts a segment size that Kafka 4 rejects", async () => {
  const old = await startKafka({ version: "3.9", kafkaTiming: true });
  await old.createTopic("small", { settings: { "segment.bytes": 1024 } }).finally(() => old.close());
});

test("a kit starts from the project file that is found or named, unless it is ignored", async (t) => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "project-"));
  t.after(() => fs.rmSync(directory, { recursive: true }));
  const file = path.join(directory, "pykbroker.toml");
  fs.writeFileSync(file, "[topics.declared]");
  const topicsWith = async (options) => {
    const kafka = await startKafka(options);
    return kafka.topics().finally(() => kafka.close());
  };
  assert.deepEqual(await topicsWith({ directory }), ["declared"]);
  assert.deepEqual(await topicsWith({ project: path.relative(".", file) }), ["declared"]);
  assert.deepEqual(await topicsWith({ directory, project: false }), []);
  fs.writeFileSync(file, "[topics.declared]\npartitons = 2");
  await assert.rejects(topicsWith({ directory }), /pykbroker.toml.*partitons.*partitions/);
});

test("a test's own records can replace those of the project", async (t) => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "project-"));
  t.after(() => fs.rmSync(directory, { recursive: true }));
  fs.writeFileSync(path.join(directory, "pykbroker.toml"), '[topics.a]\nrecords = "a.csv"\ntimestamp_field = "at"');
  fs.writeFileSync(path.join(directory, "a.csv"), "id,at\n1,1000\n");
  const timesWith = async (options) => {
    const kafka = await startKafka({ directory, ...options });
    try {
      assert.deepEqual(await kafka.topics(), ["a"]);
      await kafka.call("fill", { topic: "a", records: [{ value: "tea", timestamp: 2000 }] });
      return (await kafka.records("a")).map(({ timestamp }) => timestamp);
    } finally {
      await kafka.close();
    }
  };
  assert.deepEqual(await timesWith({}), [1000, 2000]);
  assert.deepEqual(await timesWith({ projectRecords: false }), [2000]);
});

test("the project's schemas encode objects, but neither text nor bytes", async (t) => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "project-"));
  t.after(() => fs.rmSync(directory, { recursive: true }));
  const order = { type: "record", name: "Order", fields: [{ name: "id", type: "long" }] };
  fs.writeFileSync(path.join(directory, "a-value.avsc"), JSON.stringify(order));
  fs.writeFileSync(path.join(directory, "a-key.avsc"), '"long"');
  fs.writeFileSync(path.join(directory, "pykbroker.toml"), 'schemas = "."\n[topics.a]');
  const kafka = await startKafka({ directory });
  t.after(() => kafka.close());
  const id = 2n ** 63n - 1n;
  const record = await kafka.produce("a", { id }, { key: 7 });
  assert.deepEqual([record.decoded, record.decodedKey], [{ id }, 7]);
  for (const value of ['{"id":1}', Buffer.from('{"id":1}')]) {
    assert.equal((await kafka.produce("a", value)).value, '{"id":1}');
  }
  await assert.rejects(kafka.produce("a", { id: "one" }), /does not fit the project's schema a-value/);
});

test("a mistake in the options is not blamed on the version", async () => {
  await assert.rejects(startKafka({ topic: "test" }), ({ message }) => /topic/.test(message) && !/old/.test(message));
});

test("only integers that a number cannot hold become bigints", () => {
  const text = '[9007199254740991,-9007199254740993,"\\" 9007199254740993",0.12345678901234566]';
  assert.deepEqual(json.parse(text), [2 ** 53 - 1, -(2n ** 53n) - 1n, '" 9007199254740993', 0.12345678901234566]);
  assert.equal(json.stringify(json.parse(text)), text);
});
