"use strict";
// JSON that keeps bytes and 64-bit integers, which JSON.stringify() and JSON.parse() would reject or change.

const { Buffer } = require("node:buffer");
const { randomUUID } = require("node:crypto");
const { types } = require("node:util");

// Node 20 has no access to a number's text, so a large integer passes through JSON as a string with this prefix.
const BIGINT = `bigint-${randomUUID()}:`;
const MARKED_BIGINT = new RegExp(`"${BIGINT}(-?\\d+)"`, "g");
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

function replace(name, value) {
  const original = this[name]; // `value` is the result of toJSON(), which turns a Buffer into a list
  if (ArrayBuffer.isView(original)) {
    return { base64: Buffer.from(original.buffer, original.byteOffset, original.byteLength).toString("base64") };
  }
  if (types.isAnyArrayBuffer(value)) return { base64: Buffer.from(value).toString("base64") };
  if (typeof value === "bigint") return BIGINT + value;
  if (types.isMap(value)) return Object.fromEntries(value);
  if (types.isSet(value)) return [...value];
  if (typeof value === "function" || types.isPromise(value) || types.isRegExp(value)) {
    throw new TypeError(`pykbroker: "${name}" is a function, a promise or a RegExp, which JSON cannot hold`);
  }
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw new TypeError(`pykbroker: "${name}" is ${value}, which JSON cannot hold`);
  }
  return value;
}

function stringify(value) {
  return JSON.stringify(value, replace).replace(MARKED_BIGINT, "$1");
}

function parse(text) {
  const isLarge = (token) => /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token));
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const marked = text.replace(STRING_OR_NUMBER, (token) => (isLarge(token) ? `"${BIGINT}${token}"` : token));
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(BIGINT) ? BigInt(value.slice(BIGINT.length)) : value,
  );
}

/** Converts a key, a value or a header's value from its form in the HTTP API. */
function toBytes(field) {
  return field === null || typeof field === "string" ? field : Buffer.from(field.base64, "base64");
}

module.exports = { parse, stringify, toBytes };
