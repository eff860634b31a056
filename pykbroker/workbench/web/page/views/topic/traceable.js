// Links from the ids in an opened record to their traces. Their text can still be selected.

import { h } from "../../lib/dom.js";
import { href } from "../../lib/parts.js";

const MAX_ID_LENGTH = 500; // longer text, such as a stack trace, is for reading
const DOUBLE_CLICK_MS = 400;
let timer;

// Returns `shown` as a link that traces `id`, or unchanged if `id` is empty.
export function traceable(id, shown = id) {
  if (!id.trim() || id.length > MAX_ID_LENGTH || !id.isWellFormed()) return shown;
  const follow = () => location.assign(href("trace", { id }));
  // A click also ends a drag over the text, and begins a double click. So it waits to see whether text gets selected.
  function onclick({ currentTarget: link, detail: clicks }) {
    if (clicks > 1) return;
    timer = setTimeout(() => link.isConnected && getSelection().isCollapsed && follow(), DOUBLE_CLICK_MS);
  }
  function onkeydown(event) {
    if (event.key === "Enter") follow();
  }
  // A drag over an <a> would not select its text.
  const link = { role: "link", tabindex: 0, title: `Trace ${id} through all topics` };
  return h("span.traceable", { ...link, onclick, onkeydown, onmousedown }, shown);
}

// Chromium drops a selection that begins at the edge of an element that the same press has focused.
function onmousedown({ currentTarget: link }) {
  clearTimeout(timer);
  link.removeAttribute("tabindex");
  setTimeout(() => (link.tabIndex = 0));
}

// Returns the id that a token of JSON stands for, if it is a string or an integer.
export function idOfToken(token) {
  if (/^-?\d+$/.test(token)) return token;
  try {
    return token[0] === '"' ? JSON.parse(token) : "";
  } catch {
    return ""; // the user can show any text as JSON
  }
}

// A JSON serializer stores a string with its quotes, which the id lacks in other records.
export const idOfText = (text) => idOfToken(text.trim()) || text;

// Returns the id that binary data stands for, if it has the size of Java's Integer, Long or UUID.
export function idOfBytes(bytes) {
  if (![4, 8, 16].includes(bytes.length)) return "";
  const digits = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  if (bytes.length === 16) return digits.replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return String(BigInt.asIntN(8 * bytes.length, BigInt(`0x${digits}`)));
}

// Links only the trace id of a W3C traceparent, because the rest changes at each service. Returns null for other text.
export function traceParent(text) {
  const parts = /^(\w\w-)(\w{32})(-.*)$/.exec(text);
  return parts && [parts[1], traceable(parts[2]), parts[3]];
}
