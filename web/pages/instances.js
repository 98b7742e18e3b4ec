// The list of workflow instances, with filters.
import { consistency, get, now, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { parseDuration } from "../lib/flow.js";
import { capitalize, elapsed, shorten } from "../lib/format.js";
import { href } from "../lib/view.js";
import { addressed, live, once } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
const STATES = ["running", "paused", "completed", "failed", "stuck", "cancelled"];
const FILTERS = ["state", "process", "key", "within", "after"];

/** @type {[string, string][]} */
const PERIODS = [
  ["", "Any time"],
  ["15m", "Last 15 minutes"],
  ["1h", "Last hour"],
  ["1d", "Last 24 hours"],
  ["7d", "Last 7 days"],
];

/** @param {Row} instance */
function summary({ args, error }) {
  if (error) return h("span", { class: "muted" }, shorten(error, 300));
  const text = Object.entries(args ?? {}).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  return h("code", { class: "muted" }, shorten(text.join(", "), 300));
}

/** @param {Row[]} instances */
export const instancesTable = (instances) =>
  table(
    instances,
    [
      ["Workflow", ({ id, process }) => [process, ui.muted(` #${id}`)]],
      ["State", ({ state, phase }) => ui.badge(state === "running" ? (phase ?? state) : state)],
      ["Key", ({ key }) => (key === null ? ui.muted("–") : h("code", { title: key }, shorten(key, 28))), "optional"],
      ["Arguments or error", summary, "fill optional"],
      ["Started", ({ started_ms }) => ui.time(started_ms), "number"],
      ["Duration", ({ started_ms, finished_ms }) => elapsed(started_ms, finished_ms), "number optional"],
    ],
    { key: ({ id }) => id, address: ({ id }) => href(["workflows", id]) },
  );

/** @param {View} view @returns {Promise<{items: Row[], next: unknown}>} */
async function load(view) {
  const within = parseDuration(view.get("within"));
  const key = view.get("key").trim();
  const filters = { state: view.get("state"), process: view.get("process"), key, after: view.get("after") };
  const since = within && Math.round(now() - within);
  const page = await get("instances", { ...filters, since, limit: PAGE_SIZE, ...consistency() });
  const id = /^#?(\d{1,15})$/.exec(key)?.[1];
  if (id === undefined || page.items.length > 0) return page;
  const found = await sql("SELECT id FROM pi_instance WHERE id = ?1", id);
  return found.length > 0 ? { items: [await get(`instances/${id}`, consistency())], next: null } : page;
}

/** @param {View} view */
function nothing(view) {
  if (FILTERS.some((name) => view.get(name) !== ""))
    return ui.empty("search", "No workflow matches these filters", ui.link(href(["workflows"]), "Clear the filters"));
  const help = "Write a workflow in a .flow file and run it. Its instances appear here.";
  return ui.empty("workflow", "No workflow has run yet", help, ui.command("clusterctl run hello.flow"));
}

/** @param {View} view */
export function instancesPage(view) {
  const states = STATES.map((state) => /** @type {[string, string]} */ ([state, capitalize(state)]));
  const names = () => sql("SELECT DISTINCT name FROM process WHERE kind <> 'job' ORDER BY kind DESC, name");
  const processBox = (/** @type {Row[]} */ rows) => {
    const choices = rows.map(({ name }) => /** @type {[string, string]} */ ([name, name]));
    return ui.selectBox(view, "process", "Workflow", [["", "All workflows"], ...choices], ["after"]);
  };
  return [
    ui.pageHeader("Workflows", { actions: ui.linkButton("Start workflow", "play", href(["start"]), "primary") }),
    h(
      "div",
      { class: "toolbar" },
      addressed(view, () => ui.choiceLinks(view, "segments", "state", [["", "All"], ...states], ["after"])),
      ui.searchBox(view, "key", "Find by key or number", ["after"]),
      once(view, names, processBox),
      ui.selectBox(view, "within", "Started", PERIODS, ["after"]),
    ),
    live(
      view,
      () => load(view),
      ({ items, next }) => [
        ui.card(null, items.length > 0 ? instancesTable(items) : nothing(view)),
        cursorPager(view, next),
      ],
    ),
  ];
}
