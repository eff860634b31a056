// Figures as people read them.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const rough = (value) => (Math.abs(value) < 10 ? String(Number(value.toFixed(1))) : whole.format(value));
const pad = (value, length = 2) => String(value).padStart(length, "0");

function scaled(value, units) {
  const [size, unit] = units.findLast(([size]) => Math.abs(value) >= size) ?? units[0];
  return `${rough(value / size)} ${unit}`;
}

export const number = (value) => (value == null ? "–" : whole.format(value));
export const about = (value) => (value < 1e6 ? number(value) : scaled(value, [[1e6, "million"], [1e9, "billion"]]));
export const count = (value, one, many = `${one}s`) => `${about(value)} ${value === 1 ? one : many}`;
export const rate = (perSecond) => (perSecond == null ? "–" : `${rough(perSecond)}/s`);
export const bytes = (value) => scaled(value, [[1, "B"], [1e3, "kB"], [1e6, "MB"], [1e9, "GB"], [1e12, "TB"]]);
export const duration = (ms) => scaled(ms, [[1, "ms"], [1e3, "s"], [6e4, "min"], [36e5, "h"], [864e5, "d"]]);
export const ago = (ms) => (Date.now() - ms < 10_000 ? "now" : `${duration(Date.now() - ms)} ago`);

// Local time, with the date unless that is today.
export function clock(ms, { exact = false } = {}) {
  const at = new Date(ms);
  if (ms < 0 || Number.isNaN(at.getTime())) return String(ms);
  const isToday = at.toDateString() === new Date().toDateString();
  const day = isToday ? "" : `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} `;
  const time = `${pad(at.getHours())}:${pad(at.getMinutes())}:${pad(at.getSeconds())}`;
  return day + time + (exact ? `.${pad(at.getMilliseconds(), 3)}` : "");
}
