// The list of jobs.
import { consistency, get, getPage, optional, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, count, elapsed, errorSummary } from "../lib/format.js";
import { href } from "../lib/view.js";
import { addressed, live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
/** @type {Map<string, import("../lib/api.js").Query>} */
const FILTERS = new Map([
  ["", { active: true }],
  ["failed", { state: "failed" }],
  ["all", {}],
]);

const FAILED_NOW = `SELECT DISTINCT j.id FROM problem_record AS p CROSS JOIN job AS j ON j.id = p.job
  WHERE p.ended_ms IS NULL AND p.kind IN ('service_failed', 'job_failed') AND j.state = 'failed'
  AND instr(lower(j.name), lower(?)) ORDER BY j.id DESC LIMIT ${PAGE_SIZE}`;

/** A bar of a job's tasks. @param {Row} job */
export function taskProgress({ type, state, count: wanted, running, completed, next_ms, finished_ms }) {
  if (type === "periodic") return finished_ms === null ? ui.muted("next run ", ui.time(next_ms)) : ui.muted("–");
  const total = type === "system" || type === "worker" ? running : wanted;
  const isBatch = type === "batch" || type === "step";
  const active =
    running > total
      ? `${count(running)} running, ${count(total)} wanted`
      : `${count(running)} of ${count(total)} running`;
  const label = isBatch ? `${count(completed)} of ${count(total)} done` : active;
  /** @type {[ui.Tone, number][]} */
  const parts = [
    ["good", completed],
    ["active", running],
    ["bad", state === "failed" ? total : 0],
  ];
  return h("span", { class: "progress" }, ui.meter(parts, total, label), label);
}

/** The owner stands below the name, unless it is the administrator of a job that is not personal. @param {Row} job */
function jobCell({ id, name, label, owner }) {
  const showsOwner = owner && (label || !["local", "cluster"].includes(owner));
  return [ui.clip(label ?? name), ui.muted(` #${id}`), showsOwner && h("div", {}, ui.muted(ui.clip(owner)))];
}

/** @param {Row[]} jobs */
export const jobsTable = (jobs) =>
  table(
    jobs,
    [
      ["Job", jobCell],
      ["State", ({ state, health }) => ui.badge(health ?? state)],
      ["Type", ({ type, version }) => [h("span", { class: "chip" }, type), ui.muted(` v${version}`)], "optional"],
      ["Tasks", taskProgress, "roomy"],
      ["Note", ({ rollout, error }) => rolloutNote(rollout) ?? ui.muted(errorSummary(error ?? "")), "fill optional"],
      ["Submitted", ({ submitted_ms }) => ui.time(submitted_ms), "number optional"],
      [
        "Duration",
        ({ started_ms, finished_ms }) => (started_ms === null ? "–" : elapsed(started_ms, finished_ms)),
        "number optional",
      ],
    ],
    { key: ({ id }) => id, address: ({ id }) => href(["jobs", id]) },
  );

/** @param {string | null | undefined} state */
const rolloutNote = (state) =>
  state && state !== "completed" ? h("span", { class: `chip ${ui.toneOf(state)}` }, `rollout ${state}`) : null;

/** One page of jobs, newest first, after the cursor in the view. @param {View} view @param {import("../lib/api.js").Query} filters */
export const loadJobs = (view, filters) =>
  getPage("jobs", { ...filters, rollout: true, after: view.get("after"), limit: PAGE_SIZE });

/** @param {View} view */
function noJobs(view) {
  if (view.get("name") || view.get("state") === "failed") return ui.empty("search", "No job matches these filters");
  const help = "A job is a batch program, a service or a schedule that the cluster places on its nodes.";
  return ui.empty(
    "job",
    view.get("state") ? "No job has run yet" : "No job is active",
    help,
    ui.command("clusterctl job run web.flow"),
  );
}

/** @param {View} view */
export function jobsPage(view) {
  const states = [...FILTERS.keys()].map(
    (state) => /** @type {[string, string]} */ ([state, capitalize(state || "current")]),
  );
  // The current jobs are the active ones, after those whose failure is still a problem.
  const load = async () => {
    const [filter, search] = [FILTERS.get(view.get("state")) ?? FILTERS.get(""), view.get("name").trim()];
    const { items, next } = await loadJobs(view, { ...filter, search });
    const ids = (filter?.active && !view.get("after") && (await optional(sql(FAILED_NOW, search)))) || [];
    const failed = await Promise.all(ids.map(({ id }) => get(`jobs/${id}`, consistency())));
    return { items: [...failed, ...items.filter((job) => !ids.some(({ id }) => id === job.id))], next };
  };
  return [
    ui.pageHeader("Jobs"),
    h(
      "div",
      { class: "toolbar" },
      addressed(view, () => ui.choiceLinks(view, "segments", "state", states, ["after"])),
      ui.searchBox(view, "name", "Filter by name", ["after"]),
    ),
    live(view, load, ({ items: jobs, next }) => [
      ui.card(null, jobs.length > 0 ? jobsTable(jobs) : noJobs(view)),
      cursorPager(view, next),
    ]),
  ];
}
