// Faults: the test kit's faults, switched on and off by hand.

import { post } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, number } from "../lib/format.js";
import { button, dialog, empty, field, table, toast } from "../lib/parts.js";
import { numberOf } from "../lib/typed.js";

const RULE = ["topic", "group", "client_id", "times"];
// kind: [title, needed fields, further fields, what clients see]
const KINDS = {
  fail: ["Fail with an error", ["api", "error"], RULE, "The client gets the error; the request takes no effect."],
  delay: ["Delay", ["api", "seconds"], RULE, "Each request waits so long before it is served."],
  hold: ["Hold", ["api"], RULE, "Requests wait until the fault is off, and take effect then."],
  disconnect: ["Disconnect", ["api"], RULE, "The connection closes before the request takes effect."],
  lose_answer: ["Lose the answer", ["api"], RULE, "The request takes effect, then the connection closes."],
  throttle: ["Throttle", ["api", "seconds"], RULE, "After each answer the client has to pause, as under a quota."],
  cut_off: ["Cut off a client", ["client_id"], [], "The client meets silence, as if its cable were pulled."],
  slow_disk: ["Slow disk", ["seconds"], [], "Each write takes so much longer, as leader and as follower."],
  full_disk: ["Full disk", [], [], "The next write fails and takes the broker down, as in Kafka."],
};
const FIELDS = {
  api: ["API (* for all)", { list: "apis", placeholder: "such as Produce" }],
  error: ["Error", { list: "errors", placeholder: "such as REQUEST_TIMED_OUT" }],
  seconds: ["Seconds", { type: "number", min: 0, step: "any", value: 2 }],
  topic: ["Topic"],
  group: ["Group"],
  client_id: ["Client id"],
  times: ["Times in all", { type: "number", min: 1, placeholder: "until switched off" }],
};
const PRESETS = [
  ["Refuse writes", { kind: "fail", api: "Produce", error: "NOT_ENOUGH_REPLICAS" },
    "Producers get NOT_ENOUGH_REPLICAS and try again. Their records arrive if you switch it off before they give up."],
  ["Slow down writes", { kind: "delay", api: "Produce", seconds: 2 },
    "Each write takes two seconds more. Producers send fewer and larger batches."],
  ["Lose a write's answer", { kind: "lose_answer", api: "Produce", times: 1 },
    "The producer sends its batch again. Unless it is idempotent, those records are stored twice."],
  ["Starve consumers", { kind: "hold", api: "Fetch,ShareFetch" },
    "Consumers get no records, and their lag grows. They catch up when you switch it off."],
  ["Refuse commits", { kind: "fail", api: "OffsetCommit", error: "COORDINATOR_NOT_AVAILABLE" },
    "Consumers cannot save their position. One that restarts now reads records a second time."],
  ["Drop connections", { kind: "disconnect", api: "*", times: 5 },
    "The next five requests lose their connection. Clients connect again and carry on."],
];

export default function (view) {
  let choices;
  view.every(1, async () => {
    choices ??= await view.get("faults/choices");
    const { on, faults } = await view.get("faults");
    view.show(
      h("h1", "Faults"),
      h("p.dim", "Break something on purpose and see how clients cope. ",
        "A fault stays on when you stop and start a broker under Cluster."),
      h("div.tools",
        h("b", { role: "status", class: on > 0 && "red" },
          on ? count(on, "fault is", "faults are") : "No fault is", " on"),
        faults.length > 1 && button("Switch all off", () => switchOff(view))),
      faults.length ? list(view, faults) : empty("Pick a common fault below, or make your own."),
      h("h2", "Common faults"),
      h("div.presets", PRESETS.map(([title, fault, text]) =>
        h("div.sheet", button(title, () => switchOn(view, fault)), h("p.dim", text)))),
      h("h2", "Your own"),
      form(view, choices));
  });
}

async function switchOn(view, fault) {
  toast(`Switched on: ${(await post("faults/on", fault)).description}`);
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
    button(label, () => switchOff(view, id), { "aria-label": `${label} ${description}` });
  return table("Faults", [
    ["Fault", (one) => [h("code", one.description), h("p.dim", state(one))], "wide"],
    ["Fired", (one) => number(one.fired), "n"],
    ["Action", (one) => off(one, one.is_on ? "Switch off" : "Remove")],
  ], faults, { key: (one) => one.id });
}

function state({ is_on, brokers }) {
  return `${is_on ? "On" : "Used up"} at ${brokers.length > 1 ? "brokers" : "broker"} ${brokers.join(", ")}.`;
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
  return h("form.fault-form.sheet", { onsubmit: (event) => submit(view, event) },
    h("div.fault-fields",
      field("Kind",
        h("select", { name: "kind", onchange }, Object.keys(KINDS).map((key) => option(key, KINDS[key][0])))),
      [...needed, ...further].map(input),
      choices.brokers.length > 1 && field("Broker",
        h("select", { name: "broker" }, option("", "all"), choices.brokers.map((id) => option(id, id))))),
    ["apis", "errors"].map((id) => h("datalist", { id }, choices[id].map((name) => option(name)))),
    h("div.tools", h("button.main", "Switch on"), h("span.dim", effect)));
}

async function submit(view, event) {
  event.preventDefault();
  const fault = {};
  for (const [name, text] of new FormData(event.currentTarget)) {
    // Spaces may be part of a group's name or a client id, but not of the other values.
    const value = ["group", "client_id"].includes(name) ? text : text.trim();
    if (value) fault[name] = ["seconds", "times", "broker"].includes(name) ? numberOf(value) : value;
  }
  if (fault.kind !== "full_disk") return switchOn(view, fault);
  const which = fault.broker == null ? "Every broker" : `Broker ${fault.broker}`;
  const warning = `${which} goes down at its next write. The data stay, and the real disk is not filled.`;
  dialog("Act as if the disk were full?", h("p", warning), "Switch on", () => switchOn(view, fault));
}
