// A stacked bar chart over time.
import { h, svg } from "../lib/dom.js";
import { count, sum, timestamp } from "../lib/format.js";

/** @typedef {{label: string, tone: import("./widgets.js").Tone, values: number[]}} Series */
/** An event, drawn as a line with an optional label. Its text is added to the tooltip of the bar at its time.
 * @typedef {{time: number, tone: import("./widgets.js").Tone, text: string, label: string}} Mark */

const DAY_MS = 86_400_000;

/** The smallest number of the form 2, 4, 6, 8 or 10 times a power of ten that is at least `value`. @param {number} value */
function axisLimit(value) {
  const step = 2 * 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return Math.max(1, Math.ceil(value / step)) * step;
}

/** @param {Series[]} series */
export const legend = (series) =>
  h(
    "div",
    { class: "legend" },
    series.map(({ label, tone, values }) =>
      h("span", {}, h("i", { class: `dot ${tone}` }), `${count(sum(values, (value) => value))} ${label}`),
    ),
  );

/**
 * @param {string} label @param {Series[]} series All have the same number of values.
 * @param {number} start The time of the first value. @param {number} step The milliseconds for each value.
 * @param {(value: number) => string} [format] @param {Mark[]} [marks] In order of time.
 */
export function barChart(label, series, start, step, format = count, marks = []) {
  const totals = series[0].values.map((_, i) => sum(series, ({ values }) => values[i]));
  const limit = axisLimit(Math.max(...totals));
  const width = 100 / totals.length;
  const fill = totals.length > 120 ? 1 : 0.7; // Gaps between thinner bars would blur them.
  const clock = (/** @type {number} */ i) =>
    timestamp(start + i * step).slice(step * totals.length > DAY_MS ? 5 : 11, 16);
  const bars = totals.map((_, i) => {
    let top = 100;
    const parts = series.map(({ tone, values }) => {
      const height = (100 * values[i]) / limit;
      top -= height;
      const x = `${(i + (1 - fill) / 2) * width}%`;
      const shape = fill < 1 ? { rx: 1.5 } : { "shape-rendering": "crispEdges", opacity: 0.6 };
      return svg("rect", { class: tone, x, y: `${top}%`, width: `${fill * width}%`, height: `${height}%`, ...shape });
    });
    const text = `${clock(i)}: ${series.map((one) => `${format(one.values[i])} ${one.label}`).join(", ")}`;
    const events = marks
      .filter(({ time }) => Math.floor((time - start) / step) === i)
      .map((mark) => `${timestamp(mark.time).slice(5, 19)}: ${mark.text}`);
    const target = svg("rect", { class: "target", x: `${i * width}%`, width: `${width}%`, height: "100%" });
    return svg("g", {}, svg("title", {}, [text, ...events].join("\n")), target, parts);
  });
  const percent = (/** @type {number} */ time) => ((time - start) / step) * width;
  /** @type {string[]} Labels without room of their own are written with the next one. */
  const labels = [];
  const rules = marks.map(({ time, tone, label }, i) => {
    const x = `${percent(time)}%`;
    if (label) labels.push(label);
    const hasRoom = label && !marks.slice(i + 1).some((next) => next.label && percent(next.time) - percent(time) < 10);
    const words =
      hasRoom && (labels.length > 2 ? [labels[0], labels.splice(0).at(-1)].join("–") : labels.splice(0).join(", "));
    const text = words && svg("text", { x, y: -8, "text-anchor": "end" }, words);
    return svg("g", { class: `mark ${tone}` }, svg("line", { x1: x, x2: x, y1: -4, y2: "100%" }), text);
  });
  const grid = ["0%", "50%", "100%"].map((y) => svg("line", { x1: 0, x2: "100%", y1: y, y2: y }));
  return h(
    "div",
    { class: "chart" },
    h(
      "div",
      { class: "y-axis" },
      [limit, limit / 2, 0].map((value) => h("span", {}, format(value))),
    ),
    svg("svg", { role: "img", "aria-label": label }, grid, bars, rules),
    h(
      "div",
      { class: "x-axis" },
      [0, 1, 2, 3].map((i) => h("span", {}, clock((i * totals.length) / 3))),
    ),
  );
}
