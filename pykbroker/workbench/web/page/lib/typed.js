// Reads the text of form fields. Text is split and trimmed only where a function says so.

import { JSON_TOKEN, exact } from "./long.js";

const DAY = 86_400;
// Matches a name that starts with a quote, or with a bracket that it does not close.
const PART_OF_JSON = /^\s*(["'“„]|[{[][^}\]]*$)/;

// Returns null for an empty field. Text that is not a number is returned as it is, so that the broker rejects it.
export function numberOf(text) {
  if (!text) return null;
  return text.trim() && Number.isFinite(Number(text)) ? exact(Number(text), text) : text;
}

export const linesOf = (text) => text.split(/\r?\n/).filter((line) => line.trim());

// Reads a JSON object, or splits each line at its first "=" or ": ", or else at its first ":". Spaces are kept.
export function headersOf(text) {
  return membersOf(text.trim()) ?? linesOf(text).map((line) => {
    const separator = /=|: /.exec(line) ?? /:/.exec(line);
    const name = line.slice(0, separator?.index);
    if (PART_OF_JSON.test(name)) {
      throw new Error(`${line.trim()} looks like JSON. Write one valid object, {"name": "value"}, or lines of name=value.`);
    }
    if (!separator?.index) throw new Error(`"${line.trim()}" is not name=value.`);
    return [name, line.slice(separator.index + separator[0].length)];
  });
}

// Returns the members of a JSON object in order, or null for other text. Only strings and null are decoded.
function membersOf(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  if (!text.startsWith("{")) return null;
  const parts = [];
  let [depth, start] = [0, 1];
  for (const { 0: token, index } of text.matchAll(JSON_TOKEN)) {
    if (depth === 1 && [":", ",", "}"].includes(token)) {
      const part = text.slice(start, index).trim();
      parts.push(part[0] === '"' || part === "null" ? JSON.parse(part) : part);
      start = index + 1;
    }
    depth += ["{", "["].includes(token) - ["}", "]"].includes(token);
  }
  return parts.flatMap((name, at) => (at % 2 ? [] : [[name, parts[at + 1]]]));
}

// Trims names and values, as Kafka does with configs.
export function configsOf(text) {
  const configs = new Map();
  for (const [name, value] of headersOf(text).map((pair) => pair.map((part) => part?.trim() ?? null))) {
    if (configs.has(name)) throw new Error(`${name} is given twice. Remove one of the lines.`);
    configs.set(name, value);
  }
  return Object.fromEntries(configs);
}

// Returns the browser's time zone around the year that a position names, or around this year, as API parameters.
// A zone's name would not do, because the broker's machine may have no time zone database, or another one.
export function zoneFor(position) {
  const offsetAt = (seconds) => Math.round(-60 * new Date(seconds * 1000).getTimezoneOffset());
  const year = Number(position.match(/\d{4}/)?.[0] ?? new Date().getFullYear());
  const start = Date.UTC(year, 0, -10) / 1000;
  const changes = [];
  for (let day = start; day < start + 390 * DAY; day += DAY) {
    let [before, after] = [day, day + DAY];
    if (offsetAt(before) === offsetAt(after)) continue;
    while (after - before > 1) {
      const middle = Math.floor((before + after) / 2);
      if (offsetAt(middle) === offsetAt(day)) before = middle;
      else after = middle;
    }
    changes.push([after, offsetAt(after)]);
  }
  return { utc_offset: offsetAt(start), utc_offset_changes: changes };
}
