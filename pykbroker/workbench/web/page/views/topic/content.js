// A key or a value as text, JSON or hex. `avro` has the decoded JSON for all schema formats.

import { h } from "../../lib/dom.js";
import { schemaFormat } from "../../lib/format.js";
import { JSON_TOKEN } from "../../lib/long.js";
import { idOfBytes, idOfText, idOfToken } from "./traceable.js";

const CONTROL = /[\0-\x08\x0e-\x1a]/;
const ESCAPE = /\\(?:u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|u[\da-fA-F]{4}|["\\/])/g;
// The same characters as in serde/shown.py, so that a search finds what is shown.
const VISIBLE = /^([/<>&'+=`]|(?![ -~])[\p{L}\p{M}\p{N}\p{P}\p{S}])$/u;
const PREVIEW = 200;
const MAX_COLOURED_TOKENS = 10_000;

const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
const isBinary = ({ data }) => Boolean(data.base64) || CONTROL.test(data);
const bytesOf = (data) =>
  data.base64 ? Uint8Array.from(atob(data.base64), (one) => one.charCodeAt(0)) : new TextEncoder().encode(data);
export const isCut = ({ data, size }) => bytesOf(data).length < size;

// Without a `format`, it is detected from the content. If it `isOpen`, `link` makes its ids links to their traces.
export function content(field, format, isOpen, link) {
  // An empty Protobuf message has fields too.
  if (field?.avro && format !== "hex" && format !== "text") return json(field.avro, isOpen, link);
  if (!field?.size) return h("i.dim", field ? "empty" : "null");
  const bytes = bytesOf(field.data);
  const text = field.data.base64 ? new TextDecoder().decode(bytes) : field.data;
  if (format === "hex" || (format !== "text" && isBinary(field))) {
    if (!isOpen) return hex(bytes.slice(0, PREVIEW / 3));
    return isBinary(field) ? link(idOfBytes(bytes), dump(bytes)) : dump(bytes);
  }
  if (format === "json" || (format !== "text" && isJson(text, isCut(field)))) {
    return json(withLetters(text), isOpen, link, isCut(field));
  }
  if (!isOpen) return text.slice(0, PREVIEW);
  return isCut(field) || isBinary(field) ? text : link(idOfText(text), text);
}

// Returns a value as text for the clipboard, and the name of its form. `load` returns all bytes of a value that is cut.
export async function wholeText(field, format, load) {
  if (field.avro && format !== "hex" && format !== "text") return [field.avro, "JSON"];
  const bytes = isCut(field) ? await load() : bytesOf(field.data);
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  const isUtf8 = new TextEncoder().encode(text).every((byte, at) => byte === bytes[at]);
  return format !== "hex" && isUtf8 && !CONTROL.test(text) ? [text, "text"] : [hex(bytes), "hex"];
}

// Names the way in which a key or a value is encoded.
export function formatOf(field) {
  if (field?.type) return field.avro ? schemaFormat(field.format) : isCut(field) ? "–" : "unreadable";
  if (!field?.size) return "–";
  const id = field.schema_id == null ? "" : `, id ${field.schema_id}`;
  if (field.format || id) return `${field.format ? schemaFormat(field.format) : "unreadable"}${id}`;
  if (isBinary(field)) return "binary";
  return isJson(field.data, isCut(field)) ? "plain JSON" : "text";
}

export const indented = (text) => h("pre", json(text, true, (_, token) => token)).textContent;

const withLetters = (text) => text.replace(ESCAPE, (escape) => {
  const letter = JSON.parse(`"${escape}"`);
  return VISIBLE.test(letter) ? letter : escape;
});

function isJson(text, isPart) {
  if (isPart) return /^\s*(\[\s*)*(\{\s*"|\[\s*("|\d+,))/.test(text);
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}

function json(text, isOpen, link, isPart) {
  const tokens = (isOpen ? text : text.slice(0, PREVIEW)).match(JSON_TOKEN) ?? [];
  const isWord = (token = ",") => !"{}[],:".includes(token);
  let depth = 0;
  const line = (change) => (isOpen ? `\n${"  ".repeat(Math.min(30, Math.max(0, (depth += change))))}` : "");
  const parts = tokens.map((token, at) => {
    if (token === "{" || token === "[") return token + line(1);
    if (token === "}" || token === "]") return line(-1) + token;
    if (token === ",") return token + (line(0) || " ");
    if (token === ":" || isWord(tokens[at + 1])) return `${token} `;
    const colour = tokens[at + 1] === ":" ? "dim" : token[0] === '"' ? "green" : "blue";
    if (tokens.length > MAX_COLOURED_TOKENS) return token;
    const isId = isOpen && colour !== "dim" && !(isPart && at === tokens.length - 1);
    return h(`span.${colour}`, isId ? link(idOfToken(token), token) : token);
  });
  return tokens.length > MAX_COLOURED_TOKENS ? parts.join("") : parts;
}

function dump(bytes) {
  const width = innerWidth < 800 ? 8 : 16;
  return Array.from({ length: Math.ceil(bytes.length / width) }, (_, line) => {
    const row = bytes.subarray(line * width, (line + 1) * width);
    const letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    return `${(line * width).toString(16).padStart(5, "0")}  ${hex(row).padEnd(3 * width)} ${letters}`;
  }).join("\n");
}
