// Lays out the cards of the Now view, and draws the lines between them.

import { h } from "../../lib/dom.js";

// Builds the three columns of cards. A client is placed next to its first topic, so that few lines cross.
// Rates and problems do not affect the order, so the cards keep their places.
export function arrange(writers, topics, readers) {
  const uses = (client, topic) => Object.hasOwn(client.topics, topic.name);
  const rank = (topic) => ([...writers, ...readers].some((client) => uses(client, topic)) ? Number(!topic.exists) : 2);
  const ordered = topics.toSorted((a, b) => rank(a) - rank(b));
  const beside = (clients, topic) => clients.filter((client) => ordered.find((one) => uses(client, one)) === topic);
  const columns = [[], [], []];
  let top = 1; // a card spans two grid rows, so it can be centered between two others
  for (const topic of ordered) {
    const band = [beside(writers, topic), [topic], beside(readers, topic)];
    const height = Math.max(...band.map((cards) => cards.length));
    band.forEach((cards, column) => cards.forEach(({ card }, at) => {
      card.style.gridRowStart = top + height - cards.length + 2 * at;
      columns[column].push(card);
    }));
    top += 2 * height;
  }
  const apart = (clients) => beside(clients, undefined).map((client) => client.card);
  return [[...columns[0], ...apart(writers)], columns[1], [...columns[2], ...apart(readers)]];
}

export function linksOf(flow) {
  const absent = new Set(flow.topics.filter((topic) => !topic.exists).map((topic) => topic.name));
  const link = (kind, who, [topic, flows]) => {
    const ends = [`topics ${topic}`, `${kind} ${who.name}`];
    const isBad = who.is_troubled || Boolean(who.error) || who.rules.length > 0 || absent.has(topic);
    return { ends: kind === "writers" ? ends.reverse() : ends, flows, isBad };
  };
  return ["writers", "groups", "readers", "askers"].flatMap((kind) =>
    flow[kind].flatMap((who) => Object.entries(who.topics).map((entry) => link(kind, who, entry))));
}

export function paths(picture, links) {
  const origin = picture.getBoundingClientRect();
  const cards = [...picture.querySelectorAll(".card")];
  const boxes = new Map(cards.map((card) => [card.dataset.key, card.getBoundingClientRect()]));
  const middle = (box) => box.top + box.height / 2 - origin.top;
  const most = Math.max(50, ...links.map((link) => link.flows));
  return links.map(({ ends, flows, isBad }) => {
    const [from, to] = ends.map((key) => boxes.get(key));
    const [left, right] = [from.right - origin.left, to.left - origin.left];
    const half = (left + right) / 2;
    return h(`path${flows ? "" : ".still"}${isBad ? ".bad" : ""}`, {
      key: ends.join(" > "),
      d: `M${left} ${middle(from)} C${half} ${middle(from)} ${half} ${middle(to)} ${right} ${middle(to)}`,
      // The square root keeps low rates visible next to high ones.
      "stroke-width": (1.5 + 14 * Math.sqrt(flows / most)).toFixed(1),
    });
  });
}
