// The Cluster view: the brokers with their stop and start buttons, and under-replicated partitions.

import { post } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, count, named, number } from "../lib/format.js";
import { actionButton, button, dialog, facts, table, toast, topicLink } from "../lib/parts.js";

const COLOURS = { serving: "green", down: "red", fenced: "red" };
const ACTIONS = {
  Start: { meanwhile: "starting", done: "was started" },
  Stop: { meanwhile: "stopping", done: "has stopped", warning: "The broker shuts down gracefully." },
  Kill: { meanwhile: "stopping", done: "was killed", warning: "The broker stops immediately, as in a crash." },
};

export default function (view) {
  const underWay = new Map();

  async function act(broker, action) {
    underWay.set(broker, ACTIONS[action].meanwhile);
    view.refresh();
    try {
      await post("cluster/broker", { broker, action: action.toLowerCase() });
      toast(`Broker ${broker} ${ACTIONS[action].done}.`);
    } finally {
      underWay.delete(broker);
      view.refresh();
    }
  }

  function press(id, action, brokers) {
    if (underWay.has(id)) return;
    if (action === "Start") return act(id, action);
    const outcome = brokers.some((one) => one.id !== id && one.state === "serving")
      ? "Partitions with an in-sync replica on another broker get a new leader. Its other partitions go offline."
      : "No other broker is running, so no client can produce or consume.";
    const text = `${ACTIONS[action].warning} ${outcome} Its data is kept, and you can start it again here.`;
    dialog(`${action} broker ${id}?`, h("p", text), action, () => act(id, action));
  }

  function brokerTable({ brokers, partitions }) {
    const state = (text) => h("span", { class: COLOURS[text] ?? "amber" }, text);
    // A row always has two buttons, because removing one would lose the keyboard's focus.
    const switches = ({ id, state }) => [state === "down" ? "Start" : "Stop", "Kill"].map((action) => {
      const applies = state !== "down" || action === "Start";
      const attributes = { "aria-label": `${action} broker ${id}`, "aria-disabled": !applies || underWay.has(id) };
      return [button(action, () => applies && press(id, action, brokers), attributes), " "];
    });
    return table("Brokers", [
      ["Broker", (one) => h("b", one.id)],
      ["State", (one) => state(underWay.get(one.id) ?? one.state)],
      ["Listeners", (one) => one.listeners.map(address), "hide"],
      ["Rack", (one) => one.rack ?? "–", "hide"],
      ["Partitions led", (one) => number(partitions && (partitions.leaders[one.id] ?? 0)), "n"],
      ["Replicas", (one) => number(partitions && (partitions.replicas[one.id] ?? 0)), "n hide"],
      ["Connections", (one) => number(one.connections), "n hide"],
      ["Actions", (one) => (one.is_own ? switches(one) : h("span.dim", "started separately"))],
    ], brokers, { key: (one) => one.id });
  }

  async function elect() {
    const { moved } = await post("cluster/elect");
    toast(`Elected the preferred leader for ${count(moved, "partition")}.`);
    // The focused button is about to be removed.
    document.querySelector("main").focus({ preventScroll: true });
    view.refresh();
  }

  view.show(h("h1", "Cluster"), h("p.dim", "Waiting for the brokers to respond."));
  view.every(2, async () => {
    const cluster = await view.get("cluster").catch((error) => {
      if (error.status === 0) view.show(h("h1", "Cluster"), h("p.dim", "The state of the brokers is unknown."));
      throw error;
    });
    const { partitions } = cluster;
    view.show(
      h("h1", "Cluster"),
      partitions && facts(
        ["cluster id ", h("b.mono", cluster.id)],
        ["controller ", controller(cluster)],
        cluster.voters.length > 1 && ["controller quorum voters ", h("b", cluster.voters.join(", "))],
        ["metadata version ", h("b", cluster.metadata_version)]),
      h("p.say", { role: "status" }, verdict(cluster)),
      brokerTable(cluster),
      partitions?.electable > 0 && h("div.tools",
        actionButton("Elect preferred leaders", elect),
        h("span.dim", `Leadership can return to the preferred replica in ${count(partitions.electable, "partition")}.`)),
      partitions && [troubled(partitions, cluster.brokers), directories(cluster.brokers), features(cluster.features)]);
  });
}

const address = ({ listener, host, port }) =>
  h("div.mono", `${listener}://${host.includes(":") ? `[${host}]` : host}:${port}`);

function controller({ controller: id, brokers }) {
  if (id == null) return h("span.red", "not responding");
  return [h("b", id), !brokers.some((one) => one.id === id) && " (not a broker)"];
}

function verdict({ partitions, brokers, controller, quorum_problem: problem }) {
  if (!partitions) return h("span.red", "No broker is available. Start one below.");
  // Without a controller the metadata does not change, so its leaders and in-sync replicas may be dead.
  if (controller == null) return h("b.red", problem);
  const isStale = brokers.some((one) => !one.is_own && one.state === "down");
  return [
    problem && [h("span.amber", problem), " "],
    isStale ? h("b.red", "A broker does not respond, and the controller has not moved its partitions yet.") : health(partitions),
  ];
}

function health(partitions) {
  const { total, offline, under_replicated: short } = partitions;
  const are = (value) => count(value, "partition is", "partitions are");
  if (!total) return "There are no partitions yet.";
  if (!offline && !short) return `${are(total)} online, with all replicas in sync. This includes internal topics.`;
  return [
    offline > 0 && [h("b.red", `${are(offline)} offline`), ": clients cannot produce or consume there. "],
    short > 0 && [h("b.amber", `${are(short)} under-replicated`), ": a replica is down or has fallen behind."],
  ];
}

// Partitions of a topic that lack the same brokers share a row.
function troubled({ troubled, offline, under_replicated }, brokers) {
  const serving = brokers.filter((one) => one.state === "serving").map((one) => one.id);
  // The in-sync replicas of an offline partition are those from before it went offline.
  const missing = (one) => one.replicas.filter((id) => !(one.leader == null ? serving : one.in_sync).includes(id)).sort();
  const rows = [...Map.groupBy(troubled, (one) => `${one.topic} ${one.leader == null} ${missing(one)}`).values()];
  const more = offline + under_replicated - troubled.length;
  return rows.length > 0 && [
    h("h2", "Unhealthy partitions", more > 0 && ` (and ${number(more)} more)`),
    table("Unhealthy partitions", [
      ["Topic", ([one]) => topicLink(one.topic)],
      ["State", ([one]) => (one.leader == null ? h("span.red", "offline") : h("span.amber", "under-replicated"))],
      ["Missing replicas", ([one]) => (missing(one).length ? named("broker", missing(one)) : "–")],
      ["Partition ids", (all) => ranges(all.map((one) => one.partition)), "wide hide"],
    ], rows),
  ];
}

function ranges(numbers) {
  const runs = Map.groupBy(numbers.toSorted((a, b) => a - b), (value, at) => value - at);
  return [...runs.values()].map((run) => (run.length > 1 ? `${run[0]}–${run.at(-1)}` : run[0])).join(", ");
}

const directories = (brokers) => [
  h("h2", "Log directories"),
  table("Log directories", [
    ["Broker", (one) => one.id],
    ["Path", (one) => [h("code", one.path), !one.is_online && h("b.red", " offline")], "wide"],
    ["Size", (one) => bytes(one.size), "n"],
    ["Free space", (one) => (one.free == null ? "–" : bytes(one.free)), "n"],
  ], brokers.flatMap(({ id, directories }) => directories.map((one) => ({ id, ...one })))),
];

const features = (levels) => [
  h("h2", "Feature levels"),
  facts(...Object.entries(levels).sort().map(([name, level]) => [`${name} `, h("b", level)])),
];
