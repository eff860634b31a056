// Formats numbers, sizes, times and schema types for display.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const rough = (value) => (Math.abs(value) < 10 ? String(Number(value.toFixed(1))) : whole.format(value));
const pad = (value, length = 2) => String(value).padStart(length, "0");

function scaled(value, units) {
  const [size, unit] = units.findLast(([size]) => Math.abs(value) >= size) ?? units[0];
  return `${rough(value / size)} ${unit}`;
}

export const number = (value) => (value == null ? "–" : whole.format(value.digits ?? value)); // see long.js
export const about = (value) => (value < 1e6 ? number(value) : scaled(value, [[1e6, "million"], [1e9, "billion"]]));

// Chooses between singular and plural. Pass the number as it is shown, because 1.04 is shown as 1.
export const plural = (shown, one, many = `${one}s`) => (String(shown) === "1" ? one : many);
export const count = (value, one, many) => `${about(value)} ${plural(about(value), one, many)}`;
export const named = (noun, names) => `${plural(names.length, noun)} ${names.join(", ")}`;
export const recordsPerSecond = (value) => `${rough(value)} ${plural(rough(value), "record")} per second`;

// These take a count of the API, which is an upper bound unless it is exact.
export const counted = ({ records, is_exact }, format = number) => (is_exact ? "" : "up to ") + format(records);
export const heldBack = ({ held_back }) => `and up to ${about(held_back)} held back by an open transaction`;
export const recordCount = (readable) => counted(readable, (records) => count(records, "record")) +
  (readable.held_back ? ` (${heldBack(readable)})` : "");
// The count of a topic may lack the records of partitions without a reachable leader.
export function topicCount(readable, isPartial, format = recordCount) {
  if (!isPartial) return format(readable);
  return readable.is_exact ? `at least ${format(readable)}` : `${format(readable)} in the reachable partitions`;
}
export const rate = (perSecond) => (perSecond == null ? "–" : `${rough(perSecond)}/s`);
export const estimatedRate = (perSecond) => (perSecond > 0 ? "≈ " : "") + rate(perSecond);
export const bytes = (value) => scaled(value, [[1, "B"], [1e3, "kB"], [1e6, "MB"], [1e9, "GB"], [1e12, "TB"]]);
export const duration = (ms) => scaled(ms, [[1, "ms"], [1e3, "s"], [6e4, "min"], [36e5, "h"], [864e5, "d"]]);
export const ago = (ms) => (Date.now() - ms < 10_000 ? "just now" : `${duration(Date.now() - ms)} ago`);

const SCHEMA_FORMATS = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" };
export const schemaFormat = (type) => SCHEMA_FORMATS[type] ?? type;

// Whether the local time occurs twice, because the clocks go back.
function isRepeated(ms) {
  const offsetAt = (shift) => 6e4 * new Date(ms + shift).getTimezoneOffset();
  const change = offsetAt(864e5) - offsetAt(-864e5);
  return change > 0 && offsetAt(change) !== offsetAt(-change);
}

function utcOffset(at) {
  const minutes = Math.abs(at.getTimezoneOffset());
  return `${at.getTimezoneOffset() > 0 ? "-" : "+"}${pad(Math.floor(minutes / 60))}:${pad(minutes % 60)}`;
}

// Local time, with the date unless that is today. A repeated time has its date and its UTC offset.
export function clock(ms, { exact = false } = {}) {
  const at = new Date(ms);
  if (ms < 0 || Number.isNaN(at.getTime())) return String(ms);
  const isToday = at.toDateString() === new Date().toDateString();
  const offset = isRepeated(ms) ? utcOffset(at) : "";
  const day = isToday && !offset ? "" : `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} `;
  const time = `${pad(at.getHours())}:${pad(at.getMinutes())}:${pad(at.getSeconds())}`;
  return day + time + (exact ? `.${pad(at.getMilliseconds(), 3)}` : "") + offset;
}
