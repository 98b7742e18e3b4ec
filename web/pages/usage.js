// The CPU, memory and disk of nodes and jobs: their peaks in a period, and charts for one of them.
import { get, now } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, capitalize, count, duration, plural, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { barChart } from "../components/chart.js";
import { addressed, live } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */
/** @typedef {import("../components/chart.js").Mark} Mark */

const HOUR_MS = 3_600_000;
const REFRESH_MS = 10_000;
/** @type {[string, string][]} */
const SPANS = [
  ["hour", "Hour"],
  ["", "Day"],
  ["week", "Week"],
];

/** @param {number} value */
const cores = (value) => plural(Number(value.toFixed(3)), "core");
/** @param {number} time */
const minute = (time) => timestamp(time).slice(5, 16);

/** @param {View} view @returns {Promise<Row>} */
async function load(view) {
  const hours = view.get("span") === "hour" ? 1 : view.get("span") === "week" ? 168 : 24;
  const query = { job: view.get("job"), node: view.get("node"), span: `${hours}h` };
  return { ...(await get("usage", query)), from: now() - hours * HOUR_MS };
}

/** When each version of a job began to run on any node, in order of time. @param {Row[]} jobs @param {string} name */
const versionsOf = (jobs, name) =>
  jobs
    .flatMap(({ job, versions }) => (job === name ? /** @type {Row[]} */ (versions) : []))
    .sort((a, b) => a.time_ms - b.time_ms)
    .filter(({ version }, i, all) => version !== all[i - 1]?.version);

/** @param {Row} usage @param {Row} row */
function killText({ jobs, from }, { job, kills, first_kill: first }) {
  const chip = h("span", { class: "chip bad" }, plural(kills, "kill"));
  if (!first) return kills > 0 ? chip : "–";
  const began = versionsOf(jobs, job).findLast((one) => one.version === first.version && one.time_ms <= first.time_ms);
  const deployed = began && began.time_ms > from ? `, deployed ${minute(began.time_ms)}` : "";
  return [chip, ` since version ${first.version}${deployed}; first at ${minute(first.time_ms)}`];
}

/** Jobs with kills come first. @param {View} view @param {Row} usage @param {"job" | "node"} kind */
function peaksCard(view, usage, kind) {
  const rows = /** @type {Row[]} */ (usage[`${kind}s`]).toSorted((a, b) => Math.sign(b.kills) - Math.sign(a.kills));
  const most = Math.max(...rows.map(({ memory }) => memory));
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    [capitalize(kind), (row) => ui.clip(row[kind]), "narrow"],
    [kind === "job" ? "Node" : ui.unseen("Node"), ({ job, node }) => job && ui.clip(node), "optional narrow"],
    ["Killed for memory", (row) => killText(usage, row), "fill wrap"],
    ["Memory", ({ memory }) => bytes(memory), "number"],
    [ui.unseen("Share"), ({ job, memory }) => job && ui.meter([["active", memory]], most, bytes(memory)), "optional"],
    ["CPU", ({ cpu }) => cores(cpu), "number roomy"],
    ["Disk", ({ disk }) => bytes(disk), "number optional"],
  ];
  const address = (/** @type {Row} */ row) => href(["usage"], { [kind]: row[kind], span: view.get("span") });
  const none = ui.empty("job", `No ${kind} has a sample in this period`, "Each node takes one every 10 seconds.");
  const key = (/** @type {Row} */ { job, node }) => `${job} ${node}`;
  return ui.card(`Peaks of ${kind}s`, rows.length > 0 ? table(rows, columns, { key, address }) : none);
}

/** Adds up the rows that have points: one node, or a job on each of its nodes. @param {Row} usage @param {boolean} ofJob */
function charts({ nodes, jobs, from }, ofJob) {
  const rows = /** @type {Row[]} */ (ofJob ? jobs : nodes);
  if (rows.length === 0) return null;
  const step = rows[0].step_ms;
  const start = Math.floor(from / step) * step;
  const length = Math.ceil((now() - start) / step);
  const indexOf = (/** @type {number} */ time) => Math.max(0, Math.min(length - 1, Math.floor((time - start) / step)));
  const totals = (/** @type {string} */ name) => {
    const values = Array(length).fill(0);
    for (const point of rows.flatMap(({ points }) => points)) {
      const i = Math.floor((point.time_ms - start) / step);
      if (i in values) values[i] += point[name];
    }
    return values;
  };
  /** @type {Mark[]} */
  const marks = [...new Set(/** @type {Row[]} */ (jobs).map(({ job }) => job))].flatMap((job) =>
    versionsOf(jobs, job)
      .filter(({ time_ms }) => indexOf(time_ms) > 1)
      .map(({ time_ms, version }) => ({
        index: indexOf(time_ms),
        tone: "neutral",
        text: `${job} version ${version} deployed`,
        label: ofJob ? `v${version}` : "",
      })),
  );
  totals("kills").forEach((kills, index) => {
    if (kills > 0) marks.push({ index, tone: "bad", text: `${plural(kills, "kill")} for memory`, label: "" });
  });
  /** @param {string} title @param {string} name @param {string} label */
  const chart = (title, name, label) => {
    const values = totals(name);
    const unit = name === "cpu" ? 0.01 : 1024 ** Math.floor(Math.log2(Math.max(1, ...values)) / 10);
    const format = (/** @type {number} */ value) => (name === "cpu" ? cores : bytes)(value * unit);
    const series = { label, tone: /** @type {const} */ ("active"), values: values.map((value) => value / unit) };
    return ui.card(title, [
      barChart(`${title} over time`, [series], start, step, format, marks),
      h(
        "footer",
        {},
        "Dashed: a deployment. Red: a kill for memory.",
        ui.muted(`A bar is the ${label} of ${duration(step)}`),
      ),
    ]);
  };
  return [
    chart("Memory", "memory", "peak"),
    h("div", { class: "columns" }, chart("CPU", "cpu", "average"), chart("Disk", "disk", "peak")),
  ];
}

/** @param {View} view */
export function usagePage(view) {
  const header = () => {
    const [job, node] = [view.get("job"), view.get("node")];
    if (!job && !node) return ui.pageHeader("Usage", { note: "The CPU, memory and disk of each job and node" });
    return ui.pageHeader(job || `Node ${node}`, {
      parent: ["Usage", href(["usage"], { span: view.get("span") })],
      actions: job && ui.linkButton("Show job", "job", href(["jobs", job])),
    });
  };
  const content = (/** @type {Row} */ usage) => [
    usage.unavailable.length > 0 &&
      ui.notice("waiting", `Not included: ${usage.unavailable.join(", ")}`, "Down, busy, or on an older release."),
    usage.omitted > 0 && ui.notice("waiting", `The ${count(usage.omitted)} rows with the least memory are left out`),
    view.get("job") && peaksCard(view, usage, "job"),
    (view.get("job") || view.get("node")) && charts(usage, view.get("job") !== ""),
    !view.get("job") && [peaksCard(view, usage, "job"), peaksCard(view, usage, "node")],
  ];
  return [
    addressed(view, () => [header(), h("div", { class: "toolbar" }, ui.choiceLinks(view, "segments", "span", SPANS))]),
    live(view, () => load(view), content, REFRESH_MS),
  ];
}
