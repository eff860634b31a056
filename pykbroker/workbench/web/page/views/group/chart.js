// The lag of each partition as a line over time.

import { h } from "../../lib/dom.js";
import { about, clock, count, counted, duration, number } from "../../lib/format.js";

const unread = (row) => (row.unread ? counted(row.unread) : number(row.lag));

const COLOURS = ["blue", "green", "amber", "dim"];
const DASHES = ["none", "7 3", "2 3"];
const MIN_SECONDS = 60; // seconds that the chart spans

const stroke = (at, d) => h(`path.${COLOURS[at % 4]}`, { d, "stroke-dasharray": DASHES[at % 3] });

export function chart({ lines, step, total, partitions }) {
  const known = lines.flatMap((line) => line.lags).filter((lag) => lag != null);
  if (!known.length) return null;
  const [highest, steps] = [Math.max(...known), Math.max(lines[0].lags.length - 1, MIN_SECONDS / step)];
  const [top, span] = [roundUp(highest), steps * step * 1000];
  const path = ({ lags }) => lags.map((lag, at) => {
    const point = `${steps - lags.length + 1 + at} ${(100 - (100 * lag) / top).toFixed(1)}`;
    return lag == null ? "" : `${lags[at - 1] == null ? "M" : "L"}${point}`;
  }).join("");
  const legend = ({ topic, partition }, at) => h("li",
    h("svg", { "aria-hidden": true }, stroke(at, "M0 4H22")),
    ` ${topic}-${partition}: `,
    h("b", unread(partitions.find((row) => row.topic === topic && row.partition === partition))));
  const label = `Lag by partition over the last ${duration(span)}, at most ${number(highest)}`;
  const some = total > lines.length && `, in ${lines.length} of ${count(total, "partition")}`;
  return h("section.lag",
    h("h2", "Lag by partition", some),
    h("div.sheet",
      h("div.scale", { "aria-hidden": true }, [top, top / 2, 0].map((value) => h("span", about(value)))),
      h("svg.plot", { viewBox: `0 0 ${steps} 100`, preserveAspectRatio: "none", role: "img", "aria-label": label },
        h("path.grid", { d: [0, 50, 100].map((y) => `M0 ${y}H${steps}`).join("") }),
        lines.map((line, at) => stroke(at, path(line)))),
      h("div.times", [clock(Date.now() - span), clock(Date.now() - span / 2), "now"].map((time) => h("span", time))),
      h("ul.facts", lines.map(legend))));
}

function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 10)));
  return [1, 2, 3, 4, 6, 8, 10].find((factor) => factor * power >= value) * power;
}
