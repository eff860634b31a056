// The Now view: producers, topics and consumers, with recent events alongside.

import { h, show } from "../lib/dom.js";
import { count, counted, estimatedRate, heldBack, rate, topicCount } from "../lib/format.js";
import { clientLink, empty, groupLink, topicLink } from "../lib/parts.js";
import { getProblems, sentences } from "../lib/sentences.js";
import { isFailing, members, progress, ruleWords, status } from "./group/words.js";
import { formerTopics } from "./groups.js";
import { arrange, linksOf, paths } from "./now/drawing.js";

const MAX_SENTENCES = 6;

export default function (view) {
  const [picture, told] = [h("div.picture"), h("section.told")];
  const [cards, lines] = [h("div"), h("svg", { "aria-hidden": true })];
  let [links, failing, problems] = [[], [], null];
  const tell = () => show(told, h("h2", "What happened"),
    problems && happenings(failing, problems, Boolean(cards.querySelector(".bad, .absent"))));
  const draw = () => show(lines, paths(picture, links));
  picture.append(lines, cards);
  view.show(h("h1.unseen", "Now"), h("div.now", picture, told));
  addEventListener("resize", draw, { signal: view.signal });

  view.every(1, async () => {
    const flow = await view.get("flow").catch((error) => {
      // Old rates would look live.
      show(cards, empty("The current traffic is unknown."));
      [links, failing] = [[], []];
      draw();
      throw error;
    });
    show(cards, flow.topics.length || flow.groups.length ? columns(flow) : beginning());
    links = linksOf(flow);
    draw();
    failing = flow.groups.filter((group) => isFailing(group) && !group.rules.length);
    tell();
  });
  view.every(2, async () => {
    try {
      problems = await getProblems(view);
    } catch (error) {
      if (problems) problems.none = null; // its text may no longer be true
      throw error;
    } finally {
      tell();
    }
  });
}

// Lag alone causes no event, so the message for a lagging group is built from its numbers.
function happenings(failing, { events, gap, none }, hasRedCards) {
  const ofGroup = (group) => h("li.error", { key: group.name }, "Group ", groupLink(group.name), ": ", progress(group));
  return [
    gap && h("p.amber", gap),
    failing.length > 0 && h("ul.sentences", { key: "failing" }, failing.slice(0, MAX_SENTENCES / 2).map(ofGroup)),
    events.length > 0 && sentences(events, MAX_SENTENCES),
    events.length > MAX_SENTENCES && h("a.dim", { href: "#events" }, `${events.length - MAX_SENTENCES} more`),
    events.length + failing.length === 0 &&
      h("p.dim", hasRedCards ? "The cards with a red border have a problem." : none),
  ];
}

function beginning() {
  return h("div.beginning.sheet",
    h("h2", "No topics or groups yet"),
    h("p", "Producers, topics and consumers will appear here. Produce a first record in a terminal:"),
    h("pre", "echo hello | pykbroker produce greetings"),
    h("p", "Or run a demo of a small online shop, which starts its own brokers and page:"),
    h("pre", "pykbroker demo"));
}

function columns({ writers, topics, groups, readers, askers, more }) {
  const rest = (left, what, href) => left > 0 && h("p.dim", h("a", { href }, `and ${count(left, `more ${what}`)}`));
  const cards = (clients, make) => clients.map((client) => ({ topics: client.topics, card: make(client) }));
  const [left, middle, right] = arrange(
    cards(writers, writerCard),
    topics.map((topic) => ({ ...topic, card: topicCard(topic) })),
    [...cards(groups, groupCard), ...cards(readers, readerCard), ...cards(askers, askerCard)]);
  return h("div.flow",
    column("Producers (records/s)", left, "No recent producers.", rest(more.writers, "producer", "#wire")),
    column("Topics", middle, "No topics.", rest(more.topics, "topic", "#topics")),
    column("Consumers (records/s)", right, "No recent consumers.",
      rest(more.groups, "group", "#groups"), rest(more.readers + more.askers, "client", "#wire")));
}

function column(title, cards, nothing, ...rest) {
  const list = cards.length ? h("ul", { "aria-label": title }, cards) : h("p.dim", nothing);
  return h("section", h("h2", title), list, rest);
}

const card = (key, isBad, ...rows) => h(`li.card.sheet${isBad ? ".bad" : ""}`, { key }, rows);
const row = (left, right) => h("div.row", h("span", left), " ", right);
const dim = (...text) => h("span.dim", text);

// Describes the connecting lines as text, for screen readers and narrow screens.
function spoken(verb, topics, format = rate) {
  const named = Object.entries(topics).map(([name, flows]) => (flows ? `${name} (${format(flows)})` : name));
  return named.length > 0 && h("p.spoken.dim", `${verb} ${named.join(", ")}`);
}

function writerCard({ name, rate: flows, topics, rules, error }) {
  return card(`writers ${name}`, rules.length || error,
    row(clientLink(name), error && !flows ? h("span.red", "rejected") : dim(flows ? rate(flows) : "idle")),
    (rules.length > 0 || error) && h("p.red", ruleWords(rules.length ? rules : [error.toLowerCase()])),
    spoken("writes to", topics));
}

function topicCard({ name, exists, readable, rate: flows, readable_by_partition: partitions, offline }) {
  if (!exists) return h("li.card.sheet.absent", { key: `topics ${name}` }, row(name, h("span.red", "does not exist")));
  const bar = ({ records }) =>
    h("i", { class: records ? null : "void", style: `flex-grow: ${readable.records ? records : 1}` });
  const shares = partitions.map((share) => counted(share)).join(" · ");
  return card(`topics ${name}`, offline,
    row(topicLink(name), dim(topicCount({ ...readable, held_back: 0 }, offline))),
    readable.held_back > 0 && h("p.dim", heldBack(readable)),
    offline > 0 && h("p.red", `no leader for ${count(offline, "partition")}`),
    h("div.shares", { title: `Records by partition: ${shares}` }, partitions.map(bar)),
    flows > 0 && h("p.spoken.dim", `receives ${rate(flows)}`));
}

function groupCard(group) {
  const kind = ["share", "streams"].includes(group.type) && `${group.type} group, `;
  return card(`groups ${group.name}`, group.is_troubled,
    row(groupLink(group.name), status(group)),
    row(dim(kind, members(group)), group.rate > 0 && dim(estimatedRate(group.rate))),
    group.former_topics.length > 0 && row(dim(formerTopics(group))),
    spoken("reads", group.topics, estimatedRate));
}

function readerCard({ name, rate: flows, topics, rules }) {
  return card(`readers ${name}`, rules.length,
    row(clientLink(name), rules.length ? h("span.red", ruleWords(rules)) : dim(flows ? estimatedRate(flows) : "idle")),
    row(dim("no consumer group")),
    spoken("reads", topics, estimatedRate));
}

function askerCard({ name, topics }) {
  return card(`askers ${name}`, true,
    row(clientLink(name), h("span.red", "requests a missing topic")),
    spoken("requests", topics));
}
