// The CPU, memory and disk of nodes and jobs: their peaks in a period, and charts for one of them.
import { get, now, optional, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, capitalize, count, duration, plural, shorten, sum, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { barChart } from "../components/chart.js";
import { dependent, live, once } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { nodeHoldings } from "./node.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */
/** @typedef {import("../components/chart.js").Mark} Mark */

const HOUR_MS = 3_600_000;
const REFRESH_MS = 10_000;
const BARS_MIN = 12;
const VERSIONS = `SELECT name, version, registered_ms FROM process WHERE name IN (SELECT value FROM json_each(?))
  ORDER BY registered_ms DESC`;
const LABELS = "SELECT id, job_label FROM job WHERE id IN (SELECT value FROM json_each(?)) AND job_label IS NOT NULL";
/** @type {[string, string][]} */
const SPANS = [
  ["hour", "Hour"],
  ["day", "Day"],
  ["week", "Week"],
];

/** @param {number} value */
const cores = (value) => plural(Number(value.toFixed(3)), "core");
/** @param {number} time */
const minute = (time) => timestamp(time).slice(5, 16);

/** The API names a personal job NAME#ID. @param {string} job */
const idOf = (job) => job.split("#")[1];

/** Returns a function that gives personal jobs their labels. @param {string[]} jobs */
async function loadTitles(jobs) {
  const ids = jobs.map(idOf).filter(Boolean).map(Number);
  const rows = ids.length > 0 ? await sql(LABELS, JSON.stringify(ids)) : [];
  const titles = new Map(rows.map(({ id, job_label }) => [String(id), `${job_label} #${id}`]));
  return (/** @type {string} */ job) => titles.get(idOf(job)) ?? job;
}

/** @param {import("../lib/api.js").Query} query @returns {Promise<Row>} */
async function loadUsage(query) {
  const usage = await get("usage", query);
  return { ...usage, titleOf: await loadTitles(usage.jobs.map((/** @type {Row} */ { job }) => job)) };
}

/**
 * The default is a day, or an hour for charts that have nothing older.
 * @param {View} view @param {string} [span] @returns {Promise<Row>}
 */
async function load(view, span = view.get("span")) {
  const hours = span === "hour" ? 1 : span === "week" ? 168 : 24;
  const usage = await loadUsage({ job: view.get("job"), node: view.get("node"), span: `${hours}h` });
  /** @type {Row[]} */
  const drawn = [...usage.nodes, ...usage.jobs].filter(({ points }) => points);
  const first = Math.min(
    ...drawn.flatMap(({ points, killed }) => [points[0], killed[0]]).map((one) => one?.time_ms ?? now()),
  );
  if (!span && drawn.length > 0 && first > now() - HOUR_MS) return load(view, "hour");
  const names = JSON.stringify(/** @type {Row[]} */ (usage.jobs).map(({ job }) => job));
  const versions = (await optional(sql(VERSIONS, names))) ?? [];
  return { ...usage, drawn, first, versions, span: hours === 24 ? "day" : span, from: now() - hours * HOUR_MS };
}

/** Joins the rows of each job. Peaks on different nodes may be of different times, so they are not added. @param {Row[]} rows */
const byJob = (rows) =>
  [...new Set(rows.map(({ job }) => job))].map((job) => {
    const own = rows.filter((row) => row.job === job);
    const peaks = ["cpu", "memory", "disk"].map((name) => [name, Math.max(...own.map((row) => row[name]))]);
    const [first_kill] = own.flatMap((row) => row.first_kill ?? []).sort((a, b) => a.time_ms - b.time_ms);
    const node = own.map((row) => row.node).join(", ");
    return { ...Object.fromEntries(peaks), job, node, first_kill, kills: sum(own, ({ kills }) => kills) };
  });

/** @param {Row} usage @param {Row} row */
function killText({ versions }, { job, kills, first_kill: first }) {
  const chip = h("span", { class: "chip bad" }, plural(kills, "kill"));
  if (!first) return kills > 0 ? chip : "–";
  const began = /** @type {Row[]} */ (versions).find(({ name, version }) => name === job && version === first.version);
  const deployed = began ? `, deployed ${minute(began.registered_ms)}` : "";
  return [chip, ` since version ${first.version}${deployed}; first at ${minute(first.time_ms)}`];
}

/** A line for the overview. The rest of that page reports a node that does not respond. @param {View} view */
export function recentKills(view) {
  const line = (/** @type {Row | null} */ usage) => {
    const killed = byJob(usage?.jobs ?? []).filter(({ kills }) => kills > 0);
    const total = plural(
      sum(killed, ({ kills }) => kills),
      "kill",
    );
    const names = shorten(killed.map(({ job }) => usage?.titleOf(job)).join(", "), 80);
    const link = ui.link(href(["usage"]), "Show usage");
    return killed.length > 0 && ui.notice("waiting", [`${total} for memory in the last day: ${names}. `, link]);
  };
  const element = live(view, () => loadUsage({ span: "24h" }).catch(() => null), line, 3 * REFRESH_MS);
  element.classList.add("if-any");
  return element;
}

/** Jobs with kills come first. @param {View} view @param {Row} usage @param {"job" | "node"} kind */
function peaksCard(view, usage, kind) {
  /** @type {Row[]} */
  const rows = (kind === "job" ? byJob(usage.jobs) : [...usage.nodes]).sort(
    (a, b) => Math.sign(b.kills) - Math.sign(a.kills),
  );
  const most = Math.max(...rows.map(({ memory }) => memory));
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    [capitalize(kind), (row) => ui.clip(kind === "job" ? usage.titleOf(row.job) : row.node), "narrow"],
    [kind === "job" ? "Nodes" : ui.unseen("Node"), ({ job, node }) => job && ui.clip(node), "optional narrow"],
    ["Killed for memory", (row) => killText(usage, row), "fill wrap"],
    ["Memory", ({ memory }) => bytes(memory), "number"],
    ["Relative", ({ memory }) => ui.meter([["active", memory]], most, bytes(memory)), "optional"],
    ["CPU", ({ cpu }) => cores(cpu), "number roomy"],
    ["Disk", ({ disk }) => bytes(disk), "number optional"],
  ];
  const address = (/** @type {Row} */ row) => href(["usage"], { [kind]: row[kind], span: view.get("span") });
  const none = ui.empty("job", `No ${kind} has a sample in this period`, "Each node takes one every 10 seconds.");
  const body = rows.length > 0 ? table(rows, columns, { key: (row) => row[kind], address }) : none;
  return ui.card(`Peaks of ${kind}s`, body, kind === "job" && ui.muted("Peaks on one node, kills on all"));
}

/** Draws one node, or the highest of a job's nodes in each step. @param {Row} usage @param {boolean} ofJob */
function charts({ drawn, first, versions, from }, ofJob) {
  const rows = /** @type {Row[]} */ (drawn);
  if (rows.length === 0) return null;
  const step = rows[0].step_ms;
  /** @type {Mark[]} */
  const marks = /** @type {Row[]} */ (versions)
    .filter(({ registered_ms }) => registered_ms >= from)
    .map(({ name, version, registered_ms: time }) => {
      return { time, tone: "neutral", text: `${name} version ${version} deployed`, label: ofJob ? `v${version}` : "" };
    });
  for (const { time_ms: time, version, kills } of rows.flatMap(({ killed }) => killed)) {
    const text = `${plural(kills, "kill")}${ofJob ? ` of version ${version}` : ""} for memory`;
    marks.push({ time, tone: "bad", text, label: "" });
  }
  marks.sort((a, b) => a.time - b.time);
  const start = Math.floor(Math.min(first, marks[0]?.time ?? first, now() - BARS_MIN * step) / step) * step;
  const length = Math.floor((Math.max(now(), marks.at(-1)?.time ?? 0) - start) / step) + 1;
  const highest = (/** @type {string} */ name) => {
    const values = Array(length).fill(0);
    for (const point of rows.flatMap(({ points }) => points)) {
      const i = Math.floor((point.time_ms - start) / step);
      if (i in values) values[i] = Math.max(values[i], point[name]);
    }
    return values;
  };
  /** @param {string} title @param {string} name @param {string} label */
  const chart = (title, name, label) => {
    const values = highest(name);
    const unit = name === "cpu" ? 0.01 : 1024 ** Math.floor(Math.log2(Math.max(1, ...values)) / 10);
    const format = (/** @type {number} */ value) => (name === "cpu" ? cores : bytes)(value * unit);
    const series = { label, tone: /** @type {const} */ ("active"), values: values.map((value) => value / unit) };
    return ui.card(ofJob ? `${title} on the highest node` : title, [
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
  const header = (/** @type {(job: string) => string} */ titleOf) => {
    const [job, node] = [view.get("job"), view.get("node")];
    if (!job && !node) return ui.pageHeader("Usage", { note: "The CPU, memory and disk of each job and node" });
    return ui.pageHeader(titleOf(job) || `Node ${node}`, {
      parent: ["Usage", href(["usage"], { span: view.get("span") })],
      actions: job && ui.linkButton("Show job", "job", href(["jobs", idOf(job) ?? job])),
    });
  };
  const content = (/** @type {Row} */ usage) => [
    h("div", { class: "toolbar" }, ui.choiceLinks(view, "segments", "span", SPANS, [], usage.span)),
    usage.unavailable.length > 0 &&
      ui.notice("waiting", `Not included: ${usage.unavailable.join(", ")}`, "Down or busy."),
    usage.omitted > 0 && ui.notice("waiting", `The ${count(usage.omitted)} rows with the least memory are left out`),
    view.get("job") && peaksCard(view, usage, "job"),
    (view.get("job") || view.get("node")) && charts(usage, view.get("job") !== ""),
    !view.get("job") && [peaksCard(view, usage, "job"), peaksCard(view, usage, "node")],
  ];
  const holdings = dependent(
    view,
    ["job", "node"],
    (part) => !view.get("job") && view.get("node") && nodeHoldings(part, view.get("node")),
  );
  return [
    dependent(view, ["job", "node", "span"], (part) => once(part, () => loadTitles([part.get("job")]), header)),
    holdings,
    live(view, () => load(view), content, REFRESH_MS),
  ];
}
