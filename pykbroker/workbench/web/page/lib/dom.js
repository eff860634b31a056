// Builds DOM elements. A string always becomes text, never markup.

const SHAPES = new Set(["svg", "g", "path", "line", "rect", "circle", "text", "title"]);
const QUOTED = /(?<![^\s(])`([^`\s].*?)`(?![^\s.,:;!?)])/;
const handlersOf = new WeakMap();

// h("td.n.dim", { title, onclick }, ...children). The attributes may be left out; null and false stand for nothing.
// show() uses the attribute `key` to match the elements of a list.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = SHAPES.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  const handlers = {};
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) handlers[name] = value;
    else if (value == null || (value === false && !name.startsWith("aria-"))) continue;
    else set(element, name === "key" ? "data-key" : name, value);
  }
  element.classList.add(...classes);
  handlersOf.set(Object.assign(element, handlers), handlers);
  element.append(...nodes(children));
  return element;
}

// Makes `parent` hold these children by changing only what differs, so focus, selection and typed text stay.
// An existing element may be reused instead of the new one, so handlers must use event.currentTarget.
export function show(parent, ...children) {
  const old = new Map();
  for (const node of [...parent.childNodes].reverse()) {
    const kind = kindOf(node);
    if (!old.has(kind)) old.set(kind, []);
    old.get(kind).push(node);
  }
  const wanted = nodes(children).map((node) => update(old.get(kindOf(node))?.pop(), node));
  for (const left of old.values()) left.forEach((node) => node.remove());
  const focused = document.activeElement;
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
  if (focused !== document.activeElement && focused?.isConnected) focused.focus({ preventScroll: true });
}

// Returns one of the broker's messages as children, with `code` for each command or name in backticks.
// Never pass a record or a name on its own: its backticks are data. A backtick within a word stays as it is.
export function prose(message) {
  if (typeof message !== "string") return message;
  return message.split(QUOTED).map((part, at) => (at % 2 ? h("code.quoted", part) : part));
}

function nodes(children) {
  return children
    .flat(Infinity)
    .filter((child) => child != null && child !== false && child !== "")
    .map((child) => (child instanceof Node ? child : document.createTextNode(child)));
}

function kindOf(node) {
  return `${node.nodeName} ${node.getAttribute?.("data-key") ?? node.getAttribute?.("name") ?? node.classList?.[0]}`;
}

function set(element, name, value) {
  // The Content Security Policy blocks the attribute, but not the property.
  if (name === "style") element.style.cssText = value;
  else element.setAttribute(name, value);
}

function update(old, fresh) {
  if (!old || old === fresh) return fresh;
  if (old instanceof Text) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return old;
  }
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) set(old, name, value);
  }
  for (const name in handlersOf.get(old)) old[name] = null;
  handlersOf.set(Object.assign(old, handlersOf.get(fresh)), handlersOf.get(fresh));
  show(old, [...fresh.childNodes]);
  return old;
}
