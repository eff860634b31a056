// Faults: the test kit's faults, switched on and off by hand.

import { post } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, named, number } from "../lib/format.js";
import { actionButton, dialog, empty, field, once, table, toast } from "../lib/parts.js";
import { numberOf } from "../lib/typed.js";

const RULE = ["topic", "group", "client_id", "times"];
// kind: [title, needed fields, further fields, what clients see]
const KINDS = {
  fail: ["Fail with an error", ["api", "error"], RULE, "The client gets the error, and the request has no effect."],
  delay: ["Delay", ["api", "seconds"], RULE, "Each request waits this many seconds before it is handled."],
  hold: ["Hold", ["api"], RULE, "Requests wait until you switch the fault off, and are then handled."],
  disconnect: ["Disconnect", ["api"], RULE, "The connection closes before the request takes effect."],
  lose_answer: ["Lose the response", ["api"], RULE, "The request takes effect, then the connection closes."],
  throttle: ["Throttle", ["api", "seconds"], RULE, "Each response tells the client to pause, as a quota does."],
  cut_off: ["Cut off a client", ["client_id"], [], "The client gets no responses, as in a network outage."],
  slow_disk: ["Slow disk", ["seconds"], [], "Each write takes this many seconds longer, on leaders and followers."],
  full_disk: ["Full disk", [], [], "The next write fails and takes the broker down, as in Kafka."],
};
const FIELDS = {
  api: ["API (* for all)", { list: "apis", placeholder: "such as Produce" }],
  error: ["Error", { list: "errors", placeholder: "such as REQUEST_TIMED_OUT" }],
  seconds: ["Seconds", { type: "number", min: 0, step: "any", value: 2 }],
  topic: ["Topic"],
  group: ["Group"],
  client_id: ["Client id"],
  times: ["Number of times", { type: "number", min: 1, placeholder: "until switched off" }],
};
const PRESETS = [
  ["Reject writes", { kind: "fail", api: "Produce", error: "NOT_ENOUGH_REPLICAS" },
    "Producers get NOT_ENOUGH_REPLICAS and retry. Their records arrive if you switch it off before they give up."],
  ["Slow down writes", { kind: "delay", api: "Produce", seconds: 2 },
    "Each write takes two seconds longer. Producers send fewer and larger batches."],
  ["Lose a Produce response", { kind: "lose_answer", api: "Produce", times: 1 },
    "The producer sends its batch again. Unless it is idempotent, those records are stored twice."],
  ["Block fetches", { kind: "hold", api: "Fetch,ShareFetch" },
    "Consumers get no records, and their lag grows. They catch up when you switch it off."],
  ["Reject commits", { kind: "fail", api: "OffsetCommit", error: "COORDINATOR_NOT_AVAILABLE" },
    "Consumers cannot commit offsets. A consumer that restarts now reads records a second time."],
  ["Drop connections", { kind: "disconnect", api: "*", times: 5 },
    "The next five requests lose their connection. Clients reconnect and continue."],
];
const titles = new Map(); // of the presets that were switched on here, by the description of their fault

export default function (view) {
  let choices;
  view.every(1, async () => {
    choices ??= await view.get("faults/choices");
    const { on, faults } = await view.get("faults/list");
    view.show(
      h("h1", "Faults"),
      h("p.dim", "Inject a fault to see how your clients handle it. ",
        "A fault stays on when you restart a broker in the Cluster view."),
      h("div.tools",
        h("b", { role: "status", class: on > 0 && "red" },
          on ? count(on, "fault is", "faults are") : "No fault is", " on"),
        faults.length > 1 && actionButton("Switch all off", () => switchOff(view))),
      faults.length ? list(view, faults) : empty("Click a common fault to switch it on, or define a custom fault."),
      h("h2", "Common faults"),
      h("div.presets", PRESETS.map(([title, fault, text]) =>
        h("div.sheet", actionButton(title, () => switchOn(view, fault, title)), h("p.dim", text)))),
      h("h2", "Custom fault"),
      form(view, choices));
  });
}

async function switchOn(view, fault, title) {
  const { description } = await post("faults/on", fault);
  if (title) titles.set(description, title);
  toast(`Switched on: ${title ?? description}`);
  view.refresh();
}

async function switchOff(view, id) {
  await post("faults/off", { id });
  toast("Switched off.");
  // The focused button is about to be removed.
  document.querySelector("main").focus({ preventScroll: true });
  view.refresh();
}

function list(view, faults) {
  const off = ({ id, description }, label) =>
    actionButton(label, () => switchOff(view, id), { "aria-label": `${label} ${description}` });
  const title = ({ description }) => titles.has(description) && [h("b", titles.get(description)), " "];
  return table("Faults", [
    ["Fault", (one) => [title(one), h("code", one.description), h("p.dim", state(one))], "wide"],
    ["Times triggered", (one) => number(one.fired), "n"],
    ["Action", (one) => off(one, one.is_on ? "Switch off" : "Remove")],
  ], faults, { key: (one) => one.id });
}

function state({ is_on, brokers }) {
  return `${is_on ? "Active" : "Finished"} on ${named("broker", brokers)}.`;
}

function form(view, choices) {
  const kind = Object.hasOwn(KINDS, view.query.kind) ? view.query.kind : "fail";
  const [, needed, further, effect] = KINDS[kind];
  const input = (name) => {
    const [[label, more], required] = [FIELDS[name], needed.includes(name)];
    const attributes = { name, required, autocomplete: "off", placeholder: !required && "any", ...more };
    return h("div", { key: name }, field(label, h("input", attributes)));
  };
  const option = (value, text) => h("option", { value, selected: value === kind }, text);
  const onchange = (event) => view.set({ kind: event.currentTarget.value });
  return h("form.fault-form.sheet", { onsubmit: once((element) => submit(view, element)) },
    h("div.fault-fields",
      field("Fault type",
        h("select", { name: "kind", onchange }, Object.keys(KINDS).map((key) => option(key, KINDS[key][0])))),
      [...needed, ...further].map(input),
      choices.brokers.length > 1 && field("Broker",
        h("select", { name: "broker" }, option("", "all"), choices.brokers.map((id) => option(id, id))))),
    ["apis", "errors"].map((id) => h("datalist", { id }, choices[id].map((name) => option(name)))),
    h("div.tools",
      h("button.main", { onclick: (event) => event.detail < 2 }, "Switch on"), // false cancels a double click
      h("span.dim", effect)));
}

async function submit(view, element) {
  const fault = {};
  for (const [name, text] of new FormData(element)) {
    // Spaces may be part of a group's name or a client id, but not of the other values.
    const value = ["group", "client_id"].includes(name) ? text : text.trim();
    if (value) fault[name] = ["seconds", "times", "broker"].includes(name) ? numberOf(value) : value;
  }
  if (fault.kind !== "full_disk") return switchOn(view, fault);
  const which = fault.broker == null ? "Every broker" : `Broker ${fault.broker}`;
  const warning = `${which} goes down at its next write. Its data is kept, and the real disk is not filled.`;
  dialog("Simulate a full disk?", h("p", warning), "Switch on", () => switchOn(view, fault));
}
