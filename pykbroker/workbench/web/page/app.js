// Opens the view that the address names: #topic?name=orders runs views/topic.js.

import { TITLES, showHead } from "./head.js";
import { keepToken } from "./lib/api.js";
import { h, prose } from "./lib/dom.js";
import { closeIdleDialogs, empty, href, toast } from "./lib/parts.js";
import { View } from "./lib/view.js";

const main = document.querySelector("main");
let view;

async function open() {
  const [, given, search] = location.hash.match(/^#?([^?]*)(.*)$/);
  const { token, ...query } = Object.fromEntries(new URLSearchParams(search));
  const name = Object.hasOwn(TITLES, given) ? given : "now";
  if (token) {
    keepToken(token.replaceAll(" ", "+")); // a token has no spaces, but URLSearchParams reads "+" as one
    history.replaceState(null, "", href(name, query));
  }
  closeIdleDialogs();
  if (view) {
    view.leave();
    main.focus();
    scrollTo(0, 0);
  }
  const opened = (view = new View(name, query, main));
  showHead(opened);
  const module = await import(`./views/${name}.js`).catch((error) => {
    opened.show(h("h1", TITLES[name]), empty("This view could not be loaded. Reload when pykbroker is running."));
    throw error;
  });
  if (opened === view) module.default(opened);
}

addEventListener("hashchange", open);
document.addEventListener("visibilitychange", () => view.refresh());
addEventListener("unhandledrejection", (event) => {
  const { name, message, status } = event.reason;
  if (name !== "AbortError") toast(prose(message));
  if (name === "AbortError" || status !== undefined) event.preventDefault();
});
open();
