// Periodic jobs: their list with the recent runs, the buttons that control a schedule, and its skipped times.
import { getPage, getRow, optional, post } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { settingsOf } from "../lib/flow.js";
import { capitalize, count, shorten, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction, perform } from "../components/dialog.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { loadDefinition } from "./definitions.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 25;

/** Whether the schedule is paused. It is undefined if the schedule has stopped. @param {Row} job */
export const loadSchedule = ({ id }) => optional(getRow("The schedule has stopped.", `jobs/${id}/schedule`));

/** Pauses or resumes a schedule or a batch job. @param {View} view @param {Row} job @param {boolean} paused @param {string} [style] */
export function pauseButton(view, { id, name, label }, paused, style) {
  /** @param {string} verb @param {string} done */
  const control = (verb, done) => () =>
    perform(() => post(`jobs/${id}/${verb}`), `${done} ${label ?? name}`).then(() => view.refresh());
  return paused
    ? ui.changeButton("Resume", "play", control("resume", "Resumed"), style)
    : ui.changeButton("Pause", "pause", control("pause", "Paused"), style);
}

/** @param {View} view @param {Row} job @param {Row | undefined} schedule @param {string} [style] */
export function scheduleButtons(view, { id, name }, schedule, style) {
  if (!schedule) return [];
  const runNow = () =>
    confirmAction(view, {
      title: `Run ${name} now?`,
      body: h("p", {}, "The scheduled times do not change."),
      label: "Start a run",
      success: `Started a run of ${name}`,
      action: () => post(`jobs/${id}/run`),
    });
  return [ui.changeButton("Run now", "play", runNow, style), pauseButton(view, { id, name }, schedule.paused, style)];
}

/** @param {View} view @param {number} id */
export function skippedTimes(view, id) {
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Time", ({ first_ms }) => timestamp(first_ms).slice(0, 19)],
    ["Until", ({ first_ms, last_ms }) => last_ms !== first_ms && timestamp(last_ms).slice(0, 19), "optional"],
    ["Reason", ({ reason }) => capitalize(reason), "fill"],
    ["Times", (row) => (row.count === null ? "–" : count(row.count)), "number"],
  ];
  return live(
    view,
    () => getPage(`jobs/${id}/skipped`, { after: view.get("after") }),
    ({ items, next }) => [
      ui.card(null, items.length > 0 ? table(items, columns) : ui.empty("calendar", "No skipped time is recorded")),
      cursorPager(view, next),
    ],
  );
}

/** @param {Row} schedule */
function recentRuns({ runs }) {
  const marks = runs.map((/** @type {Row} */ { id, state, submitted_ms }) => {
    const label = `${capitalize(state)}, ${timestamp(submitted_ms).slice(0, 19)}`;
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

/** @param {Row} schedule */
function target({ settings, error }) {
  if (error) return h("span", { class: "state bad", title: error }, error);
  const workflow = settings.get("workflow");
  if (workflow) return [ui.muted("workflow "), ui.link(href(["workflows"], { process: workflow }), workflow)];
  return h("code", { class: "muted" }, shorten(settings.get("exec") ?? "", 200));
}

/** @param {View} view @param {Row[]} jobs */
const schedulesTable = (view, jobs) =>
  table(
    jobs,
    [
      ["Name", ({ name, problem, health }) => [ui.clip(name), problem && [" ", ui.badge(health)]]],
      [
        "Schedule",
        ({ settings }) => [h("code", {}, settings.get("schedule")), ui.muted(` ${settings.get("timezone") ?? "UTC"}`)],
        "optional",
      ],
      ["Starts", target, "fill optional"],
      ["Recent runs", recentRuns, "optional"],
      ["Next run", ({ schedule, next_ms }) => (schedule?.paused ? ui.badge("paused") : ui.time(next_ms)), "number"],
      [
        ui.unseen("Actions"),
        (job) => h("div", { class: "actions" }, scheduleButtons(view, job, job.schedule, "small")),
        "roomy",
      ],
    ],
    { key: ({ id }) => id, address: ({ id }) => href(["jobs", id]) },
  );

/** @param {View} view */
export function schedulesPage(view) {
  const withDetails = async (/** @type {Row} */ job) => {
    const { source } = await loadDefinition(job.name, job.version);
    return { ...job, settings: settingsOf(source ?? ""), schedule: { paused: job.paused } };
  };
  const load = async () => {
    const filters = { type: "periodic", active: true, search: view.get("name").trim(), after: view.get("after") };
    const { items, next } = await getPage("jobs", { ...filters, schedule: true, limit: PAGE_SIZE });
    return { jobs: await Promise.all(items.map(withDetails)), next };
  };
  const none = () =>
    view.get("name")
      ? ui.empty("search", "No schedule matches this filter")
      : ui.empty(
          "calendar",
          "Nothing is scheduled",
          "A periodic job starts a program or a workflow at the times of a cron expression.",
          ui.command('job nightly { type = periodic  schedule = "0 2 * * *"  workflow = Report }'),
        );
  return [
    ui.pageHeader("Schedules"),
    h("div", { class: "toolbar" }, ui.searchBox(view, "name", "Filter by name", ["after"])),
    live(view, load, ({ jobs, next }) => [
      ui.card(null, jobs.length > 0 ? schedulesTable(view, jobs) : none()),
      cursorPager(view, next),
    ]),
  ];
}
