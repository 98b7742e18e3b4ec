// The tasks of a job, and the panel that follows the output of one of them.
import { consistency, getAll, getPage, getRow, seesValues } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, duration, elapsed, errorSummary } from "../lib/format.js";
import { href } from "../lib/view.js";
import { addressed, dependent, live } from "../components/live.js";
import { taskLog } from "../components/logs.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
/** @type {Map<string, import("../lib/api.js").Query>} */
const FILTERS = new Map([
  ["", { current: true }],
  ["failed", { state: "failed" }],
  ["lost", { state: "lost" }],
  ["all", {}],
]);

/** @param {Row} allocation */
function stateOf({ state, healthy, serving, stopping, finished_ms }) {
  if (finished_ms !== null) return state;
  if (stopping) return "stopping";
  if (serving && healthy !== 0) return "serving";
  return state === "running" && healthy !== null ? (healthy ? "healthy" : "unhealthy") : state;
}

/** How a task finished. @param {Row} allocation */
function outcome({ error, exit_code, exit_signal }) {
  if (error) return errorSummary(error, 300);
  return exit_signal > 0
    ? `signal ${exit_signal}`
    : exit_code !== null && exit_code >= 0
      ? `exit code ${exit_code}`
      : "";
}

const USAGE_INTERVAL_MS = 2000;

/**
 * Returns a function that gives running allocations their latest known `usage`. It asks for a newer one without waiting,
 * because a node that does not respond delays the answer.
 * @param {number} job @returns {(rows: Row[]) => void}
 */
function usageReader(job) {
  /** @type {Map<number, Row>} */
  let usage = new Map();
  let nextRead = 0;
  return (rows) => {
    const running = rows.filter(({ state }) => state === "running");
    for (const row of running) row.usage = usage.get(row.id);
    if (running.length === 0 || performance.now() < nextRead) return;
    nextRead = Infinity;
    const ids = running.map(({ id }) => id);
    const query = { after: Math.min(...ids) - 1, limit: Math.min(1000, Math.max(...ids) - Math.min(...ids) + 1) };
    getPage(`jobs/${job}/tasks`, query)
      .then(
        ({ items }) => items,
        () => [],
      )
      .then((items) => {
        usage = new Map(items.map((item) => [item.allocation, item]));
        nextRead = performance.now() + USAGE_INTERVAL_MS;
      });
  };
}

/** @param {Row} allocation */
const cpu = ({ usage }) => (typeof usage?.cpu === "number" ? `${Math.round(100 * usage.cpu)}%` : null);

/** @param {Row} allocation */
const memory = ({ usage }) => (typeof usage?.memory === "number" ? bytes(usage.memory) : null);

/** @param {string | null} amount */
const requested = (amount) => (amount ? ` (${amount} requested)` : "");

/** @param {Row} allocation */
function volumes({ name: job, usage }) {
  const links = Object.entries(usage?.volumes ?? {}).map(([name, path]) =>
    h("div", {}, ui.link(href(["volumes"], { job }), name), ui.muted(` at ${path}`)),
  );
  return links.length > 0 && links;
}

/** @param {View} view @param {number} job @param {ReturnType<typeof usageReader>} addUsage */
async function load(view, job, addUsage) {
  const filters = FILTERS.get(view.get("show")) ?? FILTERS.get("");
  const [{ items: rows, next }, endpoints] = await Promise.all([
    getPage("allocations", { job, ...filters, after: view.get("after"), limit: PAGE_SIZE }),
    getAll(`endpoints/${job}`, { limit: 1000, ...consistency() }),
  ]);
  for (const row of rows)
    row.endpoints = endpoints.filter(({ allocation, port }) => allocation === row.id && port !== null);
  addUsage(rows);
  return { rows, next };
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
  ["Node", ({ node_name, node }) => ui.clip(node_name ?? String(node)), "narrow"],
  ["Version", ({ version }) => version, "number optional"],
  ["Attempt", ({ attempt }) => attempt, "number optional"],
  [
    "Endpoints or outcome",
    (row) => (row.endpoints.length > 0 ? row.endpoints.map(endpoint) : ui.muted(outcome(row))),
    "fill optional",
  ],
  ["CPU", (row) => cpu(row) ?? "–", "number optional"],
  ["Memory", (row) => memory(row) ?? "–", "number optional"],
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
    ["lost", "Lost"],
    ["all", "All attempts"],
  ];
  const options = {
    key: (/** @type {Row} */ { id }) => id,
    address: (/** @type {Row} */ { id }) => view.link({ task: id }),
    selected: (/** @type {Row} */ { id }) => id === view.number("task"),
  };
  const addUsage = usageReader(job);
  return live(
    view,
    () => load(view, job, addUsage),
    ({ rows, next }) => [
      h(
        "div",
        { class: "toolbar" },
        ui.choiceLinks(view, "segments", "show", choices, ["after"]),
        cursorPager(view, next),
      ),
      ui.card(null, rows.length > 0 ? table(rows, COLUMNS, options) : ui.empty("job", "No tasks in this selection")),
    ],
    1000,
  );
}

/** @param {View} view @param {number} job @param {number} id An allocation. */
export function taskPanel(view, job, id) {
  const addUsage = usageReader(job);
  const loadTask = async () => {
    const row = await getRow(`There is no allocation ${id}.`, `allocations/${id}`);
    addUsage([row]);
    return row;
  };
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
      ["Node", row.node_name ?? row.node],
      ["Version", row.version],
      ["Attempt", row.attempt],
      ["Started", ui.time(row.started_ms)],
      ["CPU", cpu(row)],
      ["Memory", memory(row)],
      ["CPU time", row.peak_memory ? `${duration(row.cpu_ms)}${requested(row.cpu && `${row.cpu / 1000} CPUs`)}` : null],
      [
        "Peak memory",
        row.peak_memory
          ? `${bytes(row.peak_memory)}${requested(row.memory && bytes(row.memory))}; includes mapped files`
          : null,
      ],
      ["Image", row.usage?.image ? h("code", {}, row.usage.image) : null],
      ["Volumes", volumes(row)],
      ["Outcome", outcome(row) || null],
    ]),
  ];
  return ui.panel(
    view,
    "task",
    live(view, loadTask, render, 1000),
    seesValues() &&
      addressed(view, () =>
        ui.choiceLinks(view, "segments", "stream", [
          ["", "stdout"],
          ["stderr", "stderr"],
        ]),
      ),
    seesValues() &&
      dependent(view, ["stream"], (child) =>
        taskLog(child, id, child.get("stream") === "stderr" ? "stderr" : "stdout"),
      ),
  );
}
