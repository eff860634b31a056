// The lag of each partition as a line over time.

import { lineChart, roundUp } from "../../lib/chart.js";
import { h } from "../../lib/dom.js";
import { clock, count, counted, duration, number } from "../../lib/format.js";

const unread = (row) => (row.unread ? counted(row.unread) : number(row.lag));

const COLOURS = ["blue", "green", "amber", "dim"];
const DASHES = ["none", "7 3", "2 3"];
const MIN_SECONDS = 60; // seconds that the chart spans

const stroke = (at, d) => h(`path.${COLOURS[at % 4]}`, { d, "stroke-dasharray": DASHES[at % 3] });

export function chart({ lines, step, total, partitions }) {
  const known = lines.flatMap((line) => line.lags).filter((lag) => lag != null);
  if (!known.length) return null;
  const [highest, steps] = [Math.max(...known), Math.max(lines[0].lags.length - 1, MIN_SECONDS / step)];
  const [top, span] = [roundUp(Math.max(highest, 10)), steps * step * 1000];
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
  const times = [clock(Date.now() - span), clock(Date.now() - span / 2), "now"];
  return h("section.lag",
    h("h2", "Lag by partition", some),
    lineChart({ label, width: steps, top, times },
      lines.map((line, at) => stroke(at, path(line))),
      h("ul.facts", lines.map(legend))));
}
