// The builds of a worker job, with their tasks and instances, and a panel with the output and the environment of one.
import { ApiError, getPage, post, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, plural, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction, field, perform } from "../components/dialog.js";
import { addressed, dependent, live, once } from "../components/live.js";
import { taskLog } from "../components/logs.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;

/** A crashing build's newest task may not have written its error yet. */
const TASK_TO_SHOW = `SELECT a.id, a.task, a.state FROM job AS j CROSS JOIN allocation AS a ON a.job = j.id
  WHERE j.type = 'build' AND j.name = ?1 AND j.version = CAST(?2 AS INTEGER)
  ORDER BY ?3 = 'crashing' AND a.finished_ms IS NOT NULL DESC, a.id DESC LIMIT 1`;

/** @param {Row} build */
function badges({ state, activity, check_state }) {
  if (check_state === "running") return ui.badge("checking");
  if (state === "old") return ui.badge(activity === null || activity === "running" ? state : activity);
  return [ui.badge(state), activity === "crashing" && [" ", ui.badge(activity)]];
}

/** @param {Row} build */
function checkResult({ check_state, check_report }) {
  if (check_report === null) return "";
  const { moves, stays, error } = JSON.parse(check_report);
  return ui.muted(check_state === "done" ? `${count(moves)} could move, ${count(stays)} would stay` : error);
}

/** @param {Row} build @param {string} [state] */
const instancesAddress = ({ job, build }, state) => href(["workflows"], { build: `${job}@${build}`, state });

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  ["Build", ({ build }) => `Build ${build}`],
  ["State", badges],
  ["Healthy tasks", ({ tasks, healthy }) => `${count(healthy)} of ${count(tasks)}`, "number"],
  ["Unfinished instances", ({ instances }) => count(instances), "number"],
  ["Failed instances", ({ failed }) => count(failed), "number optional"],
  [
    "Commit",
    ({ commit_id }) => (commit_id ? h("code", { title: commit_id }, commit_id.slice(0, 12)) : "–"),
    "optional",
  ],
  ["Author", ({ author }) => ui.clip(author ?? "–"), "optional narrow"],
  ["Promoted", ({ promoted_ms }) => (promoted_ms === null ? "–" : ui.time(promoted_ms)), "optional"],
  ["Check", checkResult, "fill optional"],
];

/** @param {View} view @param {number} job */
export function builds(view, job) {
  const options = {
    key: (/** @type {Row} */ { build }) => build,
    address: (/** @type {Row} */ { build }) => view.link({ build }),
    selected: (/** @type {Row} */ { build }) => build === view.number("build"),
  };
  return live(
    view,
    () => getPage(`jobs/${job}/builds`, { after: view.get("after"), limit: PAGE_SIZE }),
    ({ items, next }) => [ui.card(null, table(items, COLUMNS, options)), cursorPager(view, next)],
  );
}

/** @param {Row} job @returns {Promise<Row[]>} The newest builds of an active worker job. */
export const loadBuilds = async ({ id, type, finished_ms }) =>
  type === "worker" && finished_ms === null ? (await getPage(`jobs/${id}/builds`, { limit: 1000 })).items : [];

/** What the page of a job says above its tabs. @param {View} view @param {Row[]} rows */
export const buildNotices = (view, rows) =>
  rows.map((row) => {
    const { build, activity, reverted, instances } = row;
    const address = view.link({ tab: "builds", build, task: null, after: null });
    if (activity === "crashing")
      return ui.notice(
        "bad",
        `The tasks of build ${build} keep failing`,
        `It has ${plural(instances, "unfinished workflow")}.`,
        ui.linkButton("Show the build", null, address, "small"),
      );
    return (
      reverted > 0 &&
      instances > 0 &&
      ui.notice(
        "waiting",
        `Build ${build} was reverted, and still has ${plural(instances, "unfinished workflow")}`,
        "To move them to the current build, show them and act on all that match.",
        ui.linkButton("Show them", null, instancesAddress(row), "small"),
      )
    );
  });

/** @param {number} job @param {number} build @param {string} name @param {string | null} value */
const correct = (job, build, name, value) =>
  post(`jobs/${job}/builds/${build}/env`, JSON.stringify({ env: { [name]: value } }));

/** @param {View} view @param {number} job @param {number} build */
function environmentDialog(view, job, build) {
  const name = h("input", { required: true, autocomplete: "off", spellcheck: "false" });
  const value = h("input", { autocomplete: "off", spellcheck: "false" });
  confirmAction(view, {
    title: `Correct the environment of build ${build}`,
    body: [
      h("p", {}, "Its tasks are replaced. Other builds and later deployments do not get this value."),
      field("Variable", name),
      field("Value", value, "Everyone who can read the cluster sees it. Keep passwords in secrets."),
    ],
    label: "Set variable",
    success: `Corrected build ${build}`,
    action: () => correct(job, build, name.value, value.value),
  });
}

/** @param {View} view @param {number} job @param {Row} row */
function corrections(view, job, { build, env }) {
  const rows = Object.entries(JSON.parse(env ?? "{}")).map(([name, value]) => ({ name, value }));
  const reset = (/** @type {string} */ name) => () =>
    perform(() => correct(job, build, name, null), `Reset ${name}`).then(() => view.refresh());
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Variable", ({ name }) => h("code", {}, name)],
    ["Value", ({ value }) => h("code", { title: value }, value), "fill"],
    ["Action", ({ name }) => ui.changeButton("Reset", null, reset(name), "small")],
  ];
  return rows.length > 0 && ui.card("Corrected variables", table(rows, columns, { key: ({ name }) => name }));
}

/** @param {number} job @param {number} number */
async function loadBuild(job, number) {
  const [row] = (await getPage(`jobs/${job}/builds`, { after: number + 1, limit: 1 })).items;
  if (row?.build !== number) throw new ApiError(404, `This job has no build ${number}.`);
  return row;
}

/** @param {View} view @param {Row | undefined} task */
function output(view, task) {
  if (!task) return ui.muted("No task of this build is on record.");
  /** @type {[string, string][]} */
  const streams = [
    ["", "stderr"],
    ["stdout", "stdout"],
  ];
  return [
    ui.muted(`Output of task ${task.task}, allocation ${task.id}`),
    addressed(view, () => ui.choiceLinks(view, "segments", "stream", streams)),
    dependent(view, ["stream"], (child) =>
      taskLog(child, task.id, child.get("stream") === "stdout" ? "stdout" : "stderr"),
    ),
  ];
}

/** @param {View} view @param {number} job @param {number} number */
export function buildPanel(view, job, number) {
  const findTask = async () => {
    const row = await loadBuild(job, number);
    return (await sql(TASK_TO_SHOW, row.job, number, row.activity ?? ""))[0];
  };
  const render = (/** @type {Row} */ row) => [
    h(
      "header",
      {},
      h("h2", {}, `Build ${number}`),
      badges(row),
      ui.iconButton("Close the build", "close", () => view.set({ build: null })),
    ),
    ui.facts([
      ["Definition", ui.link(href(["definitions", row.job], { version: number }), `${row.job}@${number}`)],
      ["Commit", row.commit_id && h("code", {}, ui.clip(row.commit_id))],
      ["Author", row.author],
      ["Created", timestamp(row.created_ms).slice(0, 19)],
      ["Moves to it", row.move],
      ["Workflows", ui.link(instancesAddress(row), `${count(row.instances)} unfinished`)],
      ["Failed", row.failed > 0 && ui.link(instancesAddress(row, "failed"), count(row.failed))],
    ]),
    corrections(view, job, row),
    ![null, "stopped"].includes(row.activity) &&
      h(
        "div",
        { class: "actions" },
        ui.changeButton("Correct the environment", "edit", () => environmentDialog(view, job, number)),
      ),
  ];
  return ui.panel(
    view,
    "build",
    live(view, () => loadBuild(job, number), render, 1000),
    once(view, findTask, (task) => output(view, task)),
  );
}
