// The frame of a line chart: its grid, its scale, and the times below it.

import { h } from "./dom.js";
import { about } from "./format.js";

// `paths` are drawn in a box that is `width` wide and 100 high. `top` is the value at y = 0, and `bottom` at y = 100.
export function lineChart({ label, width, top, bottom = 0, format = about, times }, paths, legend) {
  return h("div.chart.sheet",
    h("div.scale", { "aria-hidden": true }, [top, (top + bottom) / 2, bottom].map((value) => h("span", format(value)))),
    h("svg.plot", { viewBox: `0 0 ${width} 100`, preserveAspectRatio: "none", role: "img", "aria-label": label },
      h("path.grid", { d: [0, 50, 100].map((y) => `M0 ${y}H${width}`).join("") }),
      paths),
    h("div.times", times.map((time) => h("span", time))),
    legend);
}

// Returns a round end of a scale for a positive value.
export function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 3, 4, 6, 8, 10].find((factor) => factor * power >= value) * power;
}
