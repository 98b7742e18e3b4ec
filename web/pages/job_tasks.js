// The tasks of a job, and the panel that follows the output of one of them.
import { sql, sqlRow } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { elapsed, shorten } from "../lib/format.js";
import { addressed, dependent, live } from "../components/live.js";
import { taskLog } from "../components/logs.js";
import { numberedPager, pageOffset, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
const WITH_NODE =
  "SELECT a.*, coalesce(n.name, a.node) AS node_name FROM allocation AS a LEFT JOIN node AS n ON n.id = a.node";

/** Unfinished allocations, and the last attempt of each task that the job still has. */
const CURRENT = `(a.finished_ms IS NULL OR a.id IN (SELECT max(id) FROM allocation WHERE job = ?1 GROUP BY task)
  AND (a.state <> 'stopped' OR (SELECT finished_ms FROM job WHERE id = ?1) IS NOT NULL))`;
const CONDITIONS = new Map([
  ["", CURRENT],
  ["failed", "a.state IN ('failed', 'lost')"],
  ["all", "1"],
]);

/** @param {Row} allocation */
function stateOf({ state, healthy, stopping, finished_ms }) {
  if (finished_ms !== null) return state;
  if (stopping) return "stopping";
  return state === "running" && healthy !== null ? (healthy ? "healthy" : "unhealthy") : state;
}

/** How a task finished. @param {Row} allocation */
function outcome({ error, exit_code, exit_signal }) {
  if (error) return shorten(error, 300);
  return exit_signal > 0
    ? `signal ${exit_signal}`
    : exit_code !== null && exit_code >= 0
      ? `exit code ${exit_code}`
      : "";
}

/** @param {View} view @param {number} job */
async function load(view, job) {
  const condition = `a.job = ?1 AND ${CONDITIONS.get(view.get("show")) ?? CURRENT}`;
  const [rows, [{ total }], endpoints] = await Promise.all([
    sql(
      `${WITH_NODE} WHERE ${condition} ORDER BY a.task, a.id DESC LIMIT ${PAGE_SIZE} OFFSET ?2`,
      job,
      pageOffset(view, PAGE_SIZE),
    ),
    sql(`SELECT count(*) AS total FROM allocation AS a WHERE ${condition}`, job),
    sql("SELECT allocation, address, port_name, port FROM endpoint WHERE job_id = ?1 AND port IS NOT NULL", job),
  ]);
  for (const row of rows) row.endpoints = endpoints.filter(({ allocation }) => allocation === row.id);
  return { rows, total };
}

/** @param {Row} endpoint */
const endpoint = ({ address, port, port_name }) => [
  ui.muted(`${port_name} `),
  h("code", {}, `${address.includes(":") ? `[${address}]` : address}:${port} `),
];

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  ["Task", ({ task }) => `Task ${task}`],
  ["State", (row) => ui.badge(stateOf(row))],
  ["Node", ({ node_name }) => node_name],
  ["Version", ({ version }) => version, "number"],
  ["Attempt", ({ attempt }) => attempt, "number optional"],
  [
    "Endpoints or outcome",
    (row) => (row.endpoints.length > 0 ? row.endpoints.map(endpoint) : ui.muted(outcome(row))),
    "fill optional",
  ],
  [
    "Duration",
    ({ started_ms, finished_ms }) => (started_ms === null ? "–" : elapsed(started_ms, finished_ms)),
    "number",
  ],
];

/** @param {View} view @param {number} job */
export function tasks(view, job) {
  /** @type {[string, string][]} */
  const choices = [
    ["", "Current"],
    ["failed", "Failed"],
    ["all", "All attempts"],
  ];
  const options = {
    key: (/** @type {Row} */ { id }) => id,
    address: (/** @type {Row} */ { id }) => view.link({ task: id }),
    selected: (/** @type {Row} */ { id }) => id === view.number("task"),
  };
  return live(
    view,
    () => load(view, job),
    ({ rows, total }) => [
      h(
        "div",
        { class: "toolbar" },
        ui.choiceLinks(view, "segments", "show", choices, ["page"]),
        numberedPager(view, PAGE_SIZE, total),
      ),
      ui.card(null, rows.length > 0 ? table(rows, COLUMNS, options) : ui.empty("job", "No tasks in this selection")),
    ],
    1000,
  );
}

/** @param {View} view @param {number} id An allocation. */
export function taskPanel(view, id) {
  const render = (/** @type {Row} */ row) => [
    h(
      "header",
      {},
      h("h2", {}, `Task ${row.task}`),
      ui.badge(stateOf(row)),
      ui.iconButton("Close the task", "close", () => view.set({ task: null })),
    ),
    ui.facts([
      ["Allocation", row.id],
      ["Node", row.node_name],
      ["Version", row.version],
      ["Attempt", row.attempt],
      ["Started", ui.time(row.started_ms)],
      ["Outcome", outcome(row) || null],
    ]),
  ];
  return ui.panel(
    view,
    "task",
    live(view, () => sqlRow(`There is no allocation ${id}.`, `${WITH_NODE} WHERE a.id = ?1`, id), render),
    addressed(view, () =>
      ui.choiceLinks(view, "segments", "stream", [
        ["", "stdout"],
        ["stderr", "stderr"],
      ]),
    ),
    dependent(view, ["stream"], (child) => taskLog(child, id, child.get("stream") === "stderr" ? "stderr" : "stdout")),
  );
}
