// Charts of the rate, failures, latency and backlog of one workflow, or of all. The cluster counts each event when it
// happens, so a retry or a deletion does not change the past.
import { consistency, getAll, now } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, duration, sum } from "../lib/format.js";
import { href } from "../lib/view.js";
import { barChart, legend } from "../components/chart.js";
import { addressed, live } from "../components/live.js";
import * as ui from "../components/widgets.js";
import { processBox } from "./instances.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */
/** @typedef {import("../components/chart.js").Series} Series */
/** @typedef {{periods: Row[], start: number, step: number}} Activity */

const MINUTE = 60_000;
/** The minutes of a bar, and the number of bars. The first is the default. @type {Map<string, [number, number]>} */
const RANGES = new Map([
  ["1h", [1, 60]],
  ["6h", [5, 72]],
  ["24h", [20, 72]],
  ["7d", [120, 84]],
]);

/** @param {View} view */
export const rangeLinks = (view) =>
  ui.choiceLinks(
    view,
    "segments",
    "range",
    [...RANGES.keys()].map((name, i) => [i === 0 ? "" : name, name]),
  );

/** Has a period for each bar, also for those in which nothing happened. @param {View} view @returns {Promise<Activity>} */
export async function loadActivity(view, withBacklog = true) {
  const [minutes, bars] = RANGES.get(view.get("range")) ?? [...RANGES.values()][0];
  const step = minutes * MINUTE;
  const start = (Math.floor(now() / step) + 1 - bars) * step;
  const query = { process: view.get("process"), since: start, step: `${minutes}m`, limit: 1000, ...consistency() };
  const rows = await getAll("activity", { ...query, backlog: String(withBacklog) });
  const byTime = new Map(rows.map((row) => [row.time_ms, row]));
  const [first] = rows;
  let backlog = first
    ? first.backlog - first.started - first.retried + first.completed + first.failed + first.cancelled
    : 0;
  const periods = Array.from({ length: bars }, (_, i) => {
    const row = byTime.get(start + i * step);
    backlog = row?.backlog ?? Math.max(backlog, 0);
    return row ?? { backlog };
  });
  return { periods, start, step };
}

/** @param {Activity} activity @param {string} label @param {ui.Tone} tone @param {string} [column] @returns {Series} */
export const seriesOf = ({ periods }, label, tone, column = label) => ({
  label,
  tone,
  values: periods.map((period) => period[column] ?? 0),
});

/** @param {Activity} activity */
function latencyNote({ periods }) {
  const completed = sum(periods, (period) => period.completed ?? 0);
  if (completed === 0) return "None has completed";
  const mean = sum(periods, (period) => (period.mean_ms ?? 0) * (period.completed ?? 0)) / completed;
  return `Mean ${duration(mean)}, longest ${duration(Math.max(...periods.map((period) => period.longest_ms ?? 0)))}`;
}

/** @param {View} view @param {Activity} activity */
function charts(view, activity) {
  const { periods, start, step } = activity;
  const process = view.get("process");
  /**
   * @param {string} title @param {Series[]} series
   * @param {{note?: string, state?: string, format?: (value: number) => string}} [options]
   */
  const chart = (title, series, { note, state, format } = {}) =>
    ui.card(
      title,
      [
        barChart(`${title} over time`, series, start, step, format),
        h("footer", {}, note ? h("span", {}, note) : legend(series), ui.muted(`A bar is ${duration(step)}`)),
      ],
      state && ui.link(href(["workflows"], { process, state }), `Show the ${state} ones`),
    );
  const row = (/** @type {HTMLElement[]} */ ...cards) => h("div", { class: "columns" }, cards);
  return [
    row(
      chart("Rate", [seriesOf(activity, "started", "active"), seriesOf(activity, "retried", "waiting")]),
      chart("Failures", [seriesOf(activity, "failed", "bad")], { state: "failed" }),
    ),
    row(
      chart("Latency", [seriesOf(activity, "on average", "good", "mean_ms")], {
        note: latencyNote(activity),
        format: duration,
      }),
      chart("Backlog", [seriesOf(activity, "unfinished", "waiting", "backlog")], {
        note: `${count(periods[periods.length - 1].backlog)} unfinished now`,
        state: "running",
      }),
    ),
  ];
}

/** @param {View} view */
export const activityPage = (view) => [
  ui.pageHeader("Charts"),
  h(
    "div",
    { class: "toolbar" },
    processBox(view),
    addressed(view, () => rangeLinks(view)),
  ),
  live(
    view,
    () => loadActivity(view),
    (activity) => charts(view, activity),
    5000,
  ),
];
