// Components that several views share.

import { queryOf } from "./api.js";
import { h, prose, show } from "./dom.js";
import { number } from "./format.js";

export const href = (view, query) => `#${view}${queryOf(query)}`;
export const topicLink = (name) => h("a", { href: href("topic", { name }) }, name);
export const groupLink = (name) => h("a", { href: href("group", { name }) }, name);
export const clientLink = (client) => h("a", { href: href("wire", { client }) }, client || "(no client id)");
export const subjectLink = (name, version) =>
  h("a", { href: href("schema", { name, version }) }, name, version && `, version ${version}`);
export const commas = (items) => items.map((item, at) => [at > 0 && ", ", item]);
export const facts = (...items) => h("div.facts", items.filter(Boolean).map((item) => h("span", item)));
export const empty = (...advice) => h("p.empty.sheet", advice);
export const warning = (...text) => h("p.warning-text.amber", h("b", "Warning: "), text.map(prose));
export const button = (label, onclick, more) => h("button", { type: "button", onclick, ...more }, label);
// A button that changes something. It acts once for a double click, and not again before `act` has ended.
export const actionButton = (label, act, more) => button(label, once(act), more);
export const input = (name, more) => h("input", { name, autocomplete: "off", ...more });
export const area = (name, rows, text) => h("textarea", { name, rows, spellcheck: "false" }, text);
export const field = (label, control, hint) => h("label.field", h("span", label), control, hint && h("small", hint));

const acting = new WeakSet();

export const once = (act) => async (event) => {
  event.preventDefault();
  const control = event.currentTarget;
  if (event.detail > 1 || acting.has(control)) return;
  acting.add(control);
  try {
    await act(control);
  } finally {
    acting.delete(control);
  }
};

// columns: [title, row => cell, classes]; "n" is for numbers, "wide" wraps, "hide" is left out on a phone.
// The optional `detail(row)` returns the content to show below an expanded row.
// With `isClickable`, a click anywhere in a row presses the row's button.
export function table(label, columns, rows, { key, detail, isClickable } = {}) {
  const clicks = isClickable && { class: "clickable", onclick: pressButton };
  const line = (row, at) => {
    const [id, more] = [key ? key(row) : at, detail?.(row)];
    return [
      h("tr", { key: id, ...clicks }, columns.map(([, cell, classes]) => h("td", { class: classes }, cell(row)))),
      more && h("tr.detail", { key: `detail ${id}` }, h("td.wide", { colspan: columns.length }, more)),
    ];
  };
  const head = h("tr", columns.map(([title, , classes]) => h("th", { scope: "col", class: classes }, title)));
  return h("div.table.sheet", { key: label, role: "group", "aria-label": label, tabindex: 0 },
    h("table", { "aria-label": label }, h("thead", head), h("tbody", rows.map(line))));
}

// CSS cannot stretch the button over its row, because WebKit ignores `position: relative` on a row.
function pressButton({ target, currentTarget: row }) {
  const [control, selection] = [row.querySelector("button"), getSelection()];
  const selectsText = !selection.isCollapsed && selection.containsNode(row, true);
  if (control.contains(target) || selectsText) return;
  control.focus({ preventScroll: true });
  control.click();
}

// An input whose text is stored in the view's URL.
// `list` is the id of a datalist with suggestions.
export function filter(view, name, label, list) {
  const oninput = (event) => view.set({ [name]: event.currentTarget.value, skip: null });
  const value = view.query[name];
  return h("input", { type: "search", name, placeholder: label, "aria-label": label, value, list, oninput });
}

// choices: [value, label]
export function choice(view, name, label, choices) {
  const onchange = (event) => view.set({ [name]: event.currentTarget.value, skip: null });
  const option = ([value, text]) =>
    h("option", { key: value, value, selected: String(value) === (view.query[name] ?? "") }, text);
  return h("select", { name, "aria-label": label, onchange }, choices.map(option));
}

// Paging controls for an endpoint that takes `skip` and `limit`.
export function pager(view, total, limit = 100) {
  const skip = Number(view.query.skip ?? 0);
  // A deletion can remove the page that is shown.
  if (skip > 0 && skip >= total) view.set({ skip: Math.max(0, Math.ceil(total / limit) - 1) * limit || null });
  return (total > limit || skip > 0) && h("div.pager.tools",
    button("Previous", () => view.set({ skip: Math.max(0, skip - limit) }), { disabled: skip === 0 }),
    button("Next", () => view.set({ skip: skip + limit }), { disabled: skip + limit >= total }),
    h("span.dim", `${number(Math.min(total, skip + 1))} to ${number(Math.min(total, skip + limit))} of ${number(total)}`));
}

// A modal form. `submit(values, signal)` may throw: the dialog then stays and shows the message.
// The dialog stays until `submit` has ended. Meanwhile it offers Cancel only if `submit` obeys the signal (`canStop`).
export function dialog(title, content, action, submit, { canStop = false } = {}) {
  const problem = h("p.red", { role: "alert" });
  const main = h("button.main", action);
  const cancel = button("Cancel", () => (running ? running.abort() : box.close()));
  let running = null;
  function setRunning(controller) {
    running = controller;
    main.ariaDisabled = running && "true";
    cancel.hidden = Boolean(running) && !canStop;
    box.classList.toggle("idle", !running);
    box.classList.toggle("running", Boolean(running));
  }
  async function onsubmit(event) {
    event.preventDefault();
    if (running) return;
    setRunning(new AbortController());
    show(problem);
    try {
      await submit(Object.fromEntries(new FormData(form)), running.signal);
      box.close();
    } catch (error) {
      if (running.signal.aborted && error.name === "AbortError") return box.close();
      if (!box.open) showModal(box); // browsers obey a second Escape in any case
      show(problem, prose(error.message));
      const control = namedControl(form, error.message);
      // A long form scrolls, so the message is put where the user has to act.
      if (control) control.closest("label").after(problem);
      else buttons.before(problem);
      control?.closest("details")?.setAttribute("open", "");
      control?.focus();
      (control ?? buttons).scrollIntoView({ block: "center" });
    }
    setRunning(null);
  }
  const buttons = h("div.tools", cancel, main);
  const form = h("form", { onsubmit }, h("h2", title), content, problem, buttons);
  const box = modal(title, form);
  box.oncancel = (event) => {
    if (!running || event.target !== box) return;
    event.preventDefault();
    if (canStop) running.abort();
  };
  setRunning(null);
  return box;
}

// Notices and dialogs with a running request outlive their view, because their outcome has not been read yet.
export const closeIdleDialogs = () => document.querySelectorAll("dialog.idle").forEach((box) => box.close());

// Leaving the page would end a request halfway.
addEventListener("beforeunload", (event) => {
  if (document.querySelector("dialog.running")) event.preventDefault();
});

// Returns the first of the form's controls that a message names in backticks, as the broker names its parameters.
function namedControl(form, message) {
  const controls = [...message.matchAll(/`(\w+)/g)].map(([, name]) => form.querySelector(`label [name="${name}"]`));
  return controls.find((control) => control && !control.closest("[hidden]"));
}

// A modal message that stays until it is closed.
function notice(title, content) {
  const close = button("Close", () => box.close(), { class: "main" });
  const box = modal(title, h("form", h("h2", title), content, h("div.tools", close)));
}

function modal(title, form) {
  const box = h("dialog.sheet", { "aria-label": title, onclose: () => box.open || box.remove() }, form);
  return showModal(box);
}

function showModal(box) {
  document.body.append(box);
  box.showModal();
  return box;
}

let toastTimer;

export function toast(message) {
  const place = document.getElementById("toast");
  show(place, message);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => show(place), 6000);
}

// Says that something is done. Warnings get a modal message, because a toast would vanish before they are read.
export function report(done, warnings) {
  if (warnings.length) notice(`${done}, with warnings`, warnings.map((text) => h("p.amber", prose(text))));
  else toast(`${done}.`);
}

// `content` is a promise of the text and its description.
// The clipboard API is missing over plain HTTP from another machine, and a browser may deny either way of copying.
export async function copyText(content) {
  const isCopied = await copyByApi(content).then(() => true, () => false);
  const [text, what] = await content;
  if (isCopied || copyByCommand(text)) return toast(`Copied ${what}`);
  const box = area("text", 8, text);
  notice(`Copy ${what}`, field("The browser does not let this page copy. Press Ctrl+C or ⌘C.", box));
  box.select();
}

// WebKit allows the write only during the click, so it must begin before the text has loaded.
async function copyByApi(content) {
  await navigator.clipboard.write([new ClipboardItem({ "text/plain": content.then(([text]) => text) })]);
}

function copyByCommand(text) {
  let isSet = false;
  function oncopy(event) {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
    isSet = true;
  }
  document.addEventListener("copy", oncopy);
  const isDone = document.execCommand("copy");
  document.removeEventListener("copy", oncopy);
  return isDone && isSet;
}

export function download(name, blob) {
  const address = URL.createObjectURL(blob);
  h("a", { href: address, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}
