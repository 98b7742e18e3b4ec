// The list of workflow instances, with filters.
import { consistency, getAll, getPage, getRow, now, optional } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { parseDuration } from "../lib/flow.js";
import { capitalize, elapsed, shorten } from "../lib/format.js";
import { entriesOf } from "../lib/json.js";
import { href } from "../lib/view.js";
import { addressed, live, once } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { Selection } from "./instance_selection.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
const STATES = ["running", "paused", "completed", "failed", "stuck", "cancelled"];
const PHASES = ["queued", "delayed", "cancelling"];
const FILTERS = ["state", "process", "key", "argument", "queue", "within", "after"];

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
  if (error) return h("span", { class: "muted", title: shorten(error, 1000) }, shorten(error, 300));
  if (args === "null") return ui.muted("Too long to show");
  const text = entriesOf(args).map(([name, value]) => `${name}: ${value}`);
  return h("code", { class: "muted" }, shorten(text.join(", "), 300));
}

/** @param {Row} instance */
export const instanceName = ({ id, process }) => [ui.clip(process), ui.muted(` #${id}`)];

/** @param {Row} instance */
export const instanceState = ({ state, phase }) => ui.badge(state === "running" ? (phase ?? state) : state);

/** @param {Row[]} instances With `args` as JSON text. @param {import("../components/table.js").Column} [before] */
export const instancesTable = (instances, before) =>
  table(
    instances,
    [
      ["Workflow", instanceName],
      ["State", instanceState],
      ["Key", ({ key }) => (key === null ? ui.muted("–") : h("code", {}, ui.clip(key))), "optional narrow"],
      ["Arguments or error", summary, "fill wide optional"],
      ["Started", ({ started_ms }) => ui.time(started_ms), "number roomy"],
      ["Duration", ({ started_ms, finished_ms }) => elapsed(started_ms, finished_ms), "number optional"],
    ],
    { key: ({ id }) => id, address: ({ id }) => href(["workflows", id]), before },
  );

/** A number in the search box also finds the instance with that id. @param {View} view */
async function load(view) {
  const within = parseDuration(view.get("within"));
  const key = view.get("key").trim();
  const filters = {
    [PHASES.includes(view.get("state")) ? "phase" : "state"]: view.get("state"),
    process: view.get("process"),
    queue: view.get("queue"),
    key_prefix: key,
    argument: view.get("argument").trim(),
    since: within && Math.round(now() - within),
    after: view.get("after"),
  };
  const id = filters.after === "" ? /^#?(\d{1,15})$/.exec(key)?.[1] : undefined;
  const [page, numbered] = await Promise.all([
    getPage("instances", { ...filters, limit: PAGE_SIZE, brief: true }, ["args"]),
    id === undefined ? undefined : optional(getRow("", `instances/${id}`, { brief: true }, ["args"])),
  ]);
  if (numbered) page.items = [numbered, ...page.items.filter((row) => row.id !== numbered.id)];
  return page;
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
  const states = [...STATES, ...PHASES].map((state) => /** @type {[string, string]} */ ([state, capitalize(state)]));
  const names = () => getAll("definitions", { limit: 1000, ...consistency() });
  const selection = new Selection(view);
  const loadPage = async () => {
    const page = await load(view);
    await selection.update(page.items);
    return page;
  };
  const queueFilter = () =>
    view.get("queue") !== "" &&
    ui.linkButton(`Queue ${shorten(view.get("queue"), 32)}`, "close", view.link({ queue: null, after: null }));
  const processBox = (/** @type {Row[]} */ rows) => {
    const choices = ["workflow", "process"]
      .flatMap((kind) => rows.filter((row) => row.kind === kind))
      .map(({ name }) => /** @type {[string, string]} */ ([name, name]));
    return ui.selectBox(view, "process", "Workflow", [["", "All workflows"], ...choices], ["after"]);
  };
  return [
    ui.pageHeader("Workflows", { actions: ui.changeLink("Start workflow", href(["start"]), "primary") }),
    h(
      "div",
      { class: "toolbar" },
      addressed(view, () => ui.choiceLinks(view, "segments", "state", [["", "All"], ...states], ["after"])),
    ),
    h(
      "div",
      { class: "toolbar" },
      ui.searchBox(view, "key", "Key prefix or number", ["after"]),
      ui.searchBox(view, "argument", "Argument: value or name=value", ["after"]),
      once(view, names, processBox),
      ui.selectBox(view, "within", "Started", PERIODS, ["after"]),
      addressed(view, queueFilter),
    ),
    live(view, loadPage, ({ items, next }) => [
      ui.card(null, items.length > 0 ? instancesTable(items, selection.column(items)) : nothing(view)),
      cursorPager(view, next),
      selection.bar(),
    ]),
  ];
}
