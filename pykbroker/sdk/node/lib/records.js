"use strict";
// Converts records to and from their form in the HTTP API.

const { Buffer } = require("node:buffer");
const { inspect, types } = require("node:util");
const { isBytes, stringify, toPlain } = require("./json.js");

const camelCase = (name) => name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase());
const withCamelCase = (fields) =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [camelCase(name), value]));

const isMissing = (value) => value === undefined || value === null;
const isRaw = (value) => typeof value === "string" || isBytes(value);

/** Sends JSON as its text, because the API would take the user's `{ base64 }` for bytes. */
const toField = (value) => (isMissing(value) || isRaw(value) ? value : stringify(value));

const isBase64 = (json) => json.startsWith('{"base64":') && Object.keys(JSON.parse(json)).length === 1;

/** Leaves a key or value as JSON, which the project's schema can encode, unless the API would take it for raw data. */
function toContent(value) {
  const field = toField(value);
  return isMissing(field) || isRaw(value) || field.startsWith('"') || isBase64(field) ? field : value;
}

const fromField = (field) =>
  field === null || typeof field === "string" ? field : Buffer.from(field.base64, "base64");

/** As in KafkaJS, an array gives one header for each of its items. */
function toHeaders(headers) {
  if (isMissing(headers)) return headers;
  const isObject = typeof headers === "object" && !headers[Symbol.iterator];
  const pairs = isObject ? Object.entries(toPlain("headers", headers)) : headers[Symbol.iterator] && [...headers];
  if (!pairs?.every((pair) => Array.isArray(pair) && pair.length === 2)) {
    throw new TypeError(`pykbroker: the headers must be an object or [name, value] pairs, not ${inspect(headers)}`);
  }
  return pairs
    .flatMap(([name, value]) => (Array.isArray(value) ? value : [value]).map((item) => [name, toField(item)]))
    .filter(([, value]) => value !== undefined);
}

function toTimestamp(timestamp) {
  if (typeof timestamp === "string" && /^-?\d+$/.test(timestamp)) return BigInt(timestamp); // as KafkaJS has it
  const time = types.isDate(timestamp) ? timestamp.getTime() : timestamp;
  if (isMissing(time) || typeof time === "bigint" || Number.isInteger(time)) return time;
  throw new TypeError(`pykbroker: the timestamp must be a Date or whole milliseconds, not ${inspect(timestamp)}`);
}

/** Converts the arguments of produce. A schema that they name encodes any value or key. */
function toProduced(args) {
  if (args.value === undefined) throw new TypeError("pykbroker: the value is undefined. For a tombstone, pass null");
  return {
    ...args,
    value: isMissing(args.schema) ? toContent(args.value) : args.value,
    key: isMissing(args.key_schema) ? toContent(args.key) : args.key,
    headers: toHeaders(args.headers),
    timestamp: toTimestamp(args.timestamp),
  };
}

function toRecord(fields) {
  return {
    ...withCamelCase(fields),
    key: fromField(fields.key),
    value: fromField(fields.value),
    headers: fields.headers.map(([name, value]) => [name, fromField(value)]),
  };
}

/** Rejects a large number, because JavaScript has rounded it to another id. */
function toId(id) {
  if (typeof id === "string" || typeof id === "bigint" || Number.isSafeInteger(id)) return String(id);
  throw new TypeError(`pykbroker: the id must be a string, a bigint or a safe integer, not ${inspect(id)}`);
}

const toTraced = (fields) => ({ ...withCamelCase(fields), groups: fields.groups.map(withCamelCase) });

module.exports = { toId, toProduced, toRecord, toTraced };
