// The result of a query: its summary, its rows, their chart and their download. Each cell is text or null.

import { lineChart, roundUp } from "../../lib/chart.js";
import { h, prose } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { button, download, facts, pager, table, topicLink } from "../../lib/parts.js";

const PAGE = 100;
const PREVIEW = 70;
const BYTE_ORDER_MARK = "\ufeff"; // without it, Excel does not read UTF-8
const isNumber = ({ type }) => /^(U?(TINY|SMALL|BIG|HUGE)INT|U?INTEGER|BIGNUM|FLOAT|DOUBLE|DECIMAL\(.*\))$/.test(type);
const isTime = ({ type }) => /^(DATE|TIMESTAMP[\w ]*)$/.test(type);
const scaleNumber = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export function summary({ rows, is_cut, tables, gaps }) {
  const read = ({ topic, records, tombstones }) => [`read ${count(records, "record")} of `, topicLink(topic),
    tombstones > 0 && `, without ${count(tombstones, "tombstone")}`];
  return [
    is_cut && h("p.amber", h("b", "This result is cut."), ` It has only the first ${count(rows.length, "row")}. `,
      "Narrow the query, or run it with ", h("code.quoted", "pykbroker sql"), "."),
    gaps.map((text) => h("p.amber", prose(text))),
    facts(h("b", count(rows.length, "row")), ...tables.map(read))];
}

export function downloadButton({ rows, is_cut, csv }) {
  const [title, name] = is_cut
    ? [`Download the first ${count(rows.length, "row")} as CSV`, `query-first-${rows.length}-rows.csv`]
    : ["Download as CSV", "query.csv"];
  return button(title, () => download(name, new Blob([BYTE_ORDER_MARK, csv], { type: "text/csv" })));
}

export function resultRows(view, { columns, rows }) {
  const skip = Number(view.query.skip ?? 0);
  const shown = columns.map((column, at) =>
    [h("span", { title: column.type }, column.name), (row) => cell(row[at]), isNumber(column) ? "n" : "mono"]);
  const valueAt = columns.length === 2 && rows.length > 1 ? columns.findLastIndex(isNumber) : -1;
  const isSeries = valueAt >= 0 && isTime(columns[1 - valueAt]);
  if (valueAt >= 0 && !isSeries) shown.push(bars(rows, valueAt));
  return [
    isSeries && series(columns, rows, valueAt),
    table("Rows", shown, rows.slice(skip, skip + PAGE)),
    pager(view, rows.length, PAGE)];
}

function cell(text) {
  if (text == null) return h("i.dim", "null");
  if (text.length <= PREVIEW) return h("div.sql-text", text);
  return h("details.sql-text", h("summary", text.slice(0, PREVIEW), "…"), text);
}

// Returns NaN for null, and for a value that a chart cannot show.
const numberOf = (text) => (text != null && Number.isFinite(Number(text)) ? Number(text) : NaN);

// Returns the ends of a scale that includes 0, and a function that gives a value's place on it in percent.
function scaleOf(values, round = (value) => value) {
  const [low, high] = [Math.min(0, ...values), Math.max(0, ...values)];
  const [bottom, top] = [low && -round(-low), high ? round(high) : Number(!low)];
  return { bottom, top, percent: (value) => (100 * (value - bottom)) / (top - bottom) };
}

// Returns a column of the table, with a bar for each row.
function bars(rows, valueAt) {
  const { percent } = scaleOf(rows.map((row) => numberOf(row[valueAt]) || 0));
  const bar = (row) => {
    const ends = [percent(0), percent(numberOf(row[valueAt]) || 0)];
    return h("svg", { "aria-hidden": true },
      h("rect", { x: `${Math.min(...ends)}%`, width: `${Math.abs(ends[1] - ends[0])}%`, height: "100%" }));
  };
  return [h("span.unseen", "Chart"), bar, "sql-bar"];
}

function series(columns, rows, valueAt) {
  // Date.parse() would read a time without a zone as local time.
  const msOf = (text) => Date.parse(text?.replace(/(T[\d:.]+)$/, "$1Z"));
  const points = rows
    .map((row) => ({ time: row[1 - valueAt], ms: msOf(row[1 - valueAt]), value: numberOf(row[valueAt]) }))
    .filter(({ ms, value }) => !Number.isNaN(ms + value))
    .sort((a, b) => a.ms - b.ms);
  const [first, last] = [points[0], points.at(-1)];
  if (first?.ms === last?.ms) return null;
  const { bottom, top, percent } = scaleOf(points.map(({ value }) => value), roundUp);
  const places = points.map(({ ms, value }) => `${(100 * (ms - first.ms)) / (last.ms - first.ms)} ${100 - percent(value)}`);
  const label = `${columns[valueAt].name} by ${columns[1 - valueAt].name}`;
  return lineChart({ label, width: 100, top, bottom, format: scaleNumber.format, times: [first.time, last.time] }, [
    h("path.blue", { d: `M${places.join("L")}` }),
    h("path.sql-dots.blue", { d: places.map((place) => `M${place}h0`).join("") })]);
}
