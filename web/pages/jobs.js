// The list of jobs, and the list of schedules (periodic jobs) with their recent runs.
import { sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { settingsOf } from "../lib/flow.js";
import { capitalize, count, elapsed, shorten, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { addressed, live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
const RECENT_RUNS = 12;
const CONDITIONS = new Map([
  ["", "finished_ms IS NULL"],
  ["failed", "state = 'failed'"],
  ["all", "1"],
]);

/** A bar of a job's tasks. @param {Row} job */
export function taskProgress({ type, state, count: wanted, running, completed, next_ms, finished_ms }) {
  if (type === "periodic") return finished_ms === null ? ui.muted("next run ", ui.time(next_ms)) : ui.muted("–");
  const total = type === "system" ? running : wanted;
  const isBatch = type === "batch";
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

/** @param {Row[]} jobs */
export const jobsTable = (jobs) =>
  table(
    jobs,
    [
      ["Job", ({ id, name }) => [name, ui.muted(` #${id}`)]],
      ["State", ({ state }) => ui.badge(state)],
      ["Type", ({ type, version }) => [h("span", { class: "chip" }, type), ui.muted(` v${version}`)], "optional"],
      ["Tasks", taskProgress],
      ["", ({ rollout, error }) => rolloutNote(rollout) ?? ui.muted(shorten(error ?? "", 300)), "fill optional"],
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

/**
 * One page of jobs, newest first, after the cursor in the view.
 * @param {View} view @param {string} condition SQL, with the parameter ?2. @param {string} parameter
 */
export async function loadJobs(view, condition, parameter) {
  const rows = await sql(
    `SELECT *, (SELECT state FROM rollout WHERE job = j.id) AS rollout FROM job AS j
      WHERE id < CAST(?1 AS INTEGER) AND ${condition} ORDER BY id DESC LIMIT ${PAGE_SIZE + 1}`,
    view.number("after") || Number.MAX_SAFE_INTEGER,
    parameter,
  );
  return { jobs: rows.slice(0, PAGE_SIZE), next: rows.length > PAGE_SIZE ? rows[PAGE_SIZE - 1].id : null };
}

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
  const states = [...CONDITIONS.keys()].map(
    (state) => /** @type {[string, string]} */ ([state, capitalize(state || "active")]),
  );
  const load = () =>
    loadJobs(
      view,
      `${CONDITIONS.get(view.get("state")) ?? CONDITIONS.get("")} AND instr(lower(name), lower(?2))`,
      view.get("name").trim(),
    );
  return [
    ui.pageHeader("Jobs"),
    h(
      "div",
      { class: "toolbar" },
      addressed(view, () => ui.choiceLinks(view, "segments", "state", states, ["after"])),
      ui.searchBox(view, "name", "Filter by name", ["after"]),
    ),
    live(view, load, ({ jobs, next }) => [
      ui.card(null, jobs.length > 0 ? jobsTable(jobs) : noJobs(view)),
      cursorPager(view, next),
    ]),
  ];
}

/** @param {Row} schedule */
function recentRuns({ runs }) {
  const marks = JSON.parse(runs).map((/** @type {[number, string, number]} */ [id, state, time]) => {
    const label = `${capitalize(state)}, ${timestamp(time).slice(0, 19)}`;
    return h("a", {
      class: ui.toneOf(state),
      href: href(["jobs", id]),
      title: label,
      "aria-label": label,
      tabindex: -1,
    });
  });
  return marks.length > 0 ? h("span", { class: "runs" }, marks.reverse()) : ui.muted("None yet");
}

/** @param {Row[]} schedules */
const schedulesTable = (schedules) =>
  table(
    schedules.map((row) => ({ ...row, settings: settingsOf(row.source ?? "") })),
    [
      ["Name", ({ name }) => name],
      [
        "Schedule",
        ({ settings }) => [h("code", {}, settings.get("schedule")), ui.muted(` ${settings.get("timezone") ?? "UTC"}`)],
      ],
      [
        "Starts",
        ({ settings, error }) => (error ? h("span", { class: "state bad" }, error) : scheduleTarget(settings)),
        "fill optional",
      ],
      ["Recent runs", recentRuns, "optional"],
      ["Next run", ({ next_ms }) => ui.time(next_ms), "number"],
    ],
    { key: ({ id }) => id, address: ({ id }) => href(["jobs", id]) },
  );

/** @param {Map<string, string>} settings */
function scheduleTarget(settings) {
  const workflow = settings.get("workflow");
  if (workflow) return [ui.muted("workflow "), ui.link(href(["workflows"], { process: workflow }), workflow)];
  return h("code", { class: "muted" }, shorten(settings.get("exec") ?? "", 200));
}

/** @param {View} view */
export function schedulesPage(view) {
  const load = () =>
    sql(`SELECT j.id, j.name, j.next_ms, j.error, p.source,
        (SELECT json_group_array(json_array(id, state, submitted_ms))
          FROM (SELECT * FROM job WHERE parent = j.id ORDER BY id DESC LIMIT ${RECENT_RUNS})) AS runs
      FROM job AS j LEFT JOIN process AS p USING (name, version)
      WHERE j.finished_ms IS NULL AND j.type = 'periodic' ORDER BY j.name`);
  const example = 'job nightly { type = periodic  schedule = "0 2 * * *"  workflow = Report }';
  const none = () =>
    ui.empty(
      "calendar",
      "Nothing is scheduled",
      "A periodic job starts a program or a workflow at the times of a cron expression.",
      ui.command(example),
    );
  return [
    ui.pageHeader("Schedules"),
    live(view, load, (rows) => ui.card(null, rows.length > 0 ? schedulesTable(rows) : none())),
  ];
}
