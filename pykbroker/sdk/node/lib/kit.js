"use strict";
// A kit's methods, each of which is one call of the HTTP API.

const path = require("node:path");
const { toBytes } = require("./json.js");
const { findRunner } = require("./runners/index.js");
const { INSTALL, findServer, request } = require("./server.js");

const camelCase = (name) => name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase());
const snakeCase = (name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

/** Converts options to the API's arguments. The broker rejects unknown names. */
function toArguments(options = {}) {
  if (typeof options !== "object" || options === null || Array.isArray(options)) {
    throw new TypeError(`pykbroker: the options must be an object, not ${JSON.stringify(options)}`);
  }
  if ("timeout" in options) throw new TypeError("pykbroker: write timeoutMs, in milliseconds, instead of timeout");
  const convert = ([name, value]) =>
    name === "timeoutMs" ? ["timeout", value === undefined ? value : value / 1000] : [snakeCase(name), value];
  return Object.fromEntries(Object.entries(options).map(convert));
}

function toRecord(fields) {
  return {
    ...Object.fromEntries(Object.entries(fields).map(([name, value]) => [camelCase(name), value])),
    key: toBytes(fields.key),
    value: toBytes(fields.value),
    headers: fields.headers.map(([name, value]) => [name, toBytes(value)]),
  };
}

/** Returns a kit's public properties and methods. Each use calls `current` for the result of createKit(). */
function publicKit(current) {
  const call = async (operation, args) => current().call(operation, args);
  const callWith = async (operation, args, options) => call(operation, { ...args, ...toArguments(options) });
  return {
    get bootstrapServers() {
      return current().bootstrapServers;
    },
    get brokers() {
      return current().bootstrapServers.split(",");
    },
    get schemaRegistryUrl() {
      return current().schemaRegistryUrl;
    },
    call,
    createTopic: (name, options) => callWith("create_topic", { name }, options),
    topics: () => call("topics"),
    async produce(topic, value, options) {
      if (value === undefined) throw new TypeError("pykbroker: the value is undefined. For a tombstone, pass null");
      return toRecord(await callWith("produce", { topic, value }, options));
    },
    records: async (topic, options) => (await callWith("records", { topic }, options)).map(toRecord),
    waitForRecords: async (topic, count, options) =>
      (await callWith("wait_for_records", { topic, count }, options)).map(toRecord),
    async waitUntilConsumed(group, topic, options) {
      await callWith("wait_until_consumed", { group, topic }, options);
    },
  };
}

/** Creates a kit, named after the running file and `names`, so that shaking recognizes it in each run. */
async function createKit(options, names = []) {
  const file = path.relative(process.cwd(), findRunner().file() ?? "node").replaceAll(path.sep, "/");
  const test = [file, ...names].join(" > ").toWellFormed();
  const args = { ...toArguments(options), test };
  const server = await findServer();
  const kit = await request(server, "POST", "/api/kits", args).catch((error) => {
    const isTooOld = error.status === 400 && error.message.includes("has no 'test'");
    throw isTooOld ? new Error(`pykbroker at ${server.url} is too old. ${INSTALL}\n${error.message}`) : error;
  });
  const call = (operation, args) => request(server, "POST", `${kit.path}/${encodeURIComponent(operation)}`, args);
  return {
    bootstrapServers: kit.bootstrap_servers,
    schemaRegistryUrl: kit.schema_registry_url,
    call,
    /** Reports the test's outcome, and returns the diagnoses if it has failed. Rejects if a broker has crashed. */
    report: async (outcome, error = null) => (await call("test_result", { test, outcome, error })).report,
    delete: () => request(server, "DELETE", kit.path),
  };
}

async function startKafka(options) {
  const kit = await createKit(options);
  let closing;
  const close = async () => {
    try {
      await kit.call("check_brokers");
    } finally {
      await kit.delete();
    }
  };
  return Object.assign(
    publicKit(() => kit),
    { close: () => (closing ??= close()) },
  );
}

module.exports = { createKit, publicKit, startKafka };
