"use strict";
// JSON that keeps bytes and 64-bit integers, which JSON.stringify() and JSON.parse() would reject or change.

const { Buffer } = require("node:buffer");
const { types } = require("node:util");

const isBytes = (value) => ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value);

function reject(name, problem) {
  throw new TypeError(`pykbroker: "${name || "value"}" is ${problem}, which JSON cannot hold`);
}

/** Returns the value in a form of which JSON.stringify() loses nothing, or throws. Does not look at its members. */
function toPlain(name, value) {
  if (types.isBoxedPrimitive(value)) return toPlain(name, value.valueOf());
  if (typeof value === "bigint") return JSON.rawJSON(String(value));
  if (typeof value === "function" || typeof value === "symbol") reject(name, `a ${typeof value}`);
  if (typeof value === "number" && !Number.isFinite(value)) reject(name, value);
  if (typeof value !== "object" || value === null) return value;
  if (isBytes(value)) {
    const bytes = value.buffer ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : Buffer.from(value);
    return { base64: bytes.toString("base64") };
  }
  if (types.isMap(value)) {
    const object = Object.fromEntries(value);
    const hasNames = [...value.keys()].every((key) => ["string", "number", "bigint"].includes(typeof key));
    return hasNames && Object.keys(object).length === value.size ? object : reject(name, "a Map with such keys");
  }
  if (types.isSet(value) || Array.isArray(value)) {
    const list = Array.isArray(value) ? value : [...value];
    return list.includes(undefined) ? reject(name, "a list that contains undefined") : list;
  }
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const hidesContent = kind !== "Object" && Object.keys(value).length === 0; // such as a RegExp, a Blob or an iterator
  return hidesContent || types.isNativeError(value) || types.isPromise(value) ? reject(name, `of type ${kind}`) : value;
}

function replace(name, value) {
  const original = this[name]; // `value` is the result of toJSON(): a list for a Buffer, and null for an invalid Date
  if (types.isDate(original) && value === null) reject(name, "an invalid Date");
  return toPlain(name, isBytes(original) ? original : value);
}

function stringify(value) {
  return JSON.stringify(value, replace);
}

function parse(text) {
  return JSON.parse(text, (_, value, { source }) =>
    typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );
}

module.exports = { isBytes, parse, stringify, toPlain };
