// The list of workflow instances, with filters.
import { consistency, getAll, getPage, seesValues } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, elapsed, errorSummary, shorten } from "../lib/format.js";
import { entriesOf, withFileNames } from "../lib/json.js";
import { href } from "../lib/view.js";
import { addressed, live, once } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { addBuilds } from "./instance_build.js";
import { matches } from "./instance_bulk.js";
import { FILTERS, PHASES, STATES, filterOf, labelChips } from "./instance_filter.js";
import { Selection } from "./instance_selection.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
const LABELS_SHOWN = 3;

/** @type {[string, string][]} */
const REASONS = [
  ["", "Waiting or not"],
  ["signal", "Waiting for a signal"],
  ["sleep", "Sleeping"],
  ["child", "Waiting for a child"],
  ["reply", "Waiting for a reply"],
  ["no_worker", "Without a worker"],
  ["no_node", "Without a node"],
  ["capacity", "Waiting for a slot"],
  ["concurrency", "At a concurrency limit"],
  ["rate", "At a rate limit"],
  ["backoff", "Waiting to retry a step"],
  ["mismatch", "Blocked by changed code"],
  ["error", "Blocked by an error"],
];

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
  if (!seesValues()) return ui.muted("–");
  if (error) return h("span", { class: "muted", title: errorSummary(error, 1000) }, errorSummary(error));
  if (args === "null") return ui.muted("Too long to show");
  const text = entriesOf(args).map(([name, value]) => `${name}: ${withFileNames(value)}`);
  return h("code", { class: "muted" }, shorten(text.join(", "), 300));
}

/** @param {Row} instance */
export const instanceName = ({ id, process }) => [ui.clip(process), ui.muted(` #${id}`)];

/** @param {Row} instance */
export const instanceState = ({ state, phase, stranded }) =>
  ui.badge(state !== "running" ? state : stranded ? "stranded" : (phase ?? state));

/** @param {Row[]} instances With `args` as JSON text. @param {import("../components/table.js").Column} [before] */
export const instancesTable = (instances, before) =>
  table(
    instances,
    [
      ["Workflow", instanceName],
      ["State", instanceState],
      ["Key", ({ key }) => (key === null ? ui.muted("–") : h("code", {}, ui.clip(key))), "optional narrow"],
      [
        "Arguments or error",
        (row) => [...labelChips(row.labels).slice(0, LABELS_SHOWN), summary(row)],
        "fill wide optional",
      ],
      ["Started", ({ started_ms }) => ui.time(started_ms), "number roomy"],
      ["Duration", ({ started_ms, finished_ms }) => elapsed(started_ms, finished_ms), "number optional"],
    ],
    { key: ({ id }) => id, address: ({ id }) => href(["workflows", id]), before },
  );

/** A number in the search box also finds the instance with that id, if the other filters match it. @param {View} view */
async function load(view) {
  const filters = { ...filterOf(view), after: view.get("after") };
  const id = filters.after === "" ? /^#?(\d{1,15})$/.exec(view.get("key").trim())?.[1] : undefined;
  const [page, upToId] = await Promise.all([
    getPage("instances", { ...filters, limit: PAGE_SIZE, brief: true }, ["args"]),
    id &&
      getPage("instances", { ...filters, key_contains: null, after: Number(id) + 1, limit: 1, brief: true }, ["args"]),
  ]);
  const numbered = upToId && upToId.items.find((row) => row.id === Number(id));
  if (numbered) page.items = [numbered, ...page.items.filter((row) => row.id !== numbered.id)];
  await addBuilds(page.items);
  return page;
}

/** @param {View} view */
function nothing(view) {
  if ([...FILTERS, "after"].some((name) => view.get(name) !== ""))
    return ui.empty("search", "No workflow matches these filters", ui.link(href(["workflows"]), "Clear the filters"));
  const help = "Write a workflow in a .flow file and run it. Its instances appear here.";
  return ui.empty("workflow", "No workflow has run yet", help, ui.command("clusterctl run hello.flow"));
}

/** Chooses the workflow of a page. @param {View} view */
export function processBox(view) {
  const names = () => getAll("definitions", { limit: 1000, ...consistency() });
  return once(view, names, (rows) => {
    const choices = ["workflow", "process"]
      .flatMap((kind) => rows.filter((row) => row.kind === kind))
      .map(({ name }) => /** @type {[string, string]} */ ([name, name]));
    return ui.selectBox(view, "process", "Workflow", [["", "All workflows"], ...choices], ["after"]);
  });
}

/** @param {View} view */
export function instancesPage(view) {
  const states = [...STATES, ...PHASES].map((state) => /** @type {[string, string]} */ ([state, capitalize(state)]));
  const selection = new Selection(view);
  const loadPage = async () => {
    const page = await load(view);
    await selection.update(page.items);
    return page;
  };
  // The list is requested first, so that it does not wait behind the counts, which may read every instance.
  const list = live(view, loadPage, ({ items, next }) => [
    ui.card(null, items.length > 0 ? instancesTable(items, selection.column(items)) : nothing(view)),
    cursorPager(view, next),
    selection.bar(),
  ]);
  /** A filter that only a link can set. @param {string} name @param {string} prefix */
  const removable = (name, prefix) =>
    view.get(name) !== "" &&
    ui.linkButton(`${prefix}${shorten(view.get(name), 32)}`, "close", view.link({ [name]: null, after: null }));
  const chartsLink = () => ui.linkButton("Show charts", "chart", href(["charts"], { process: view.get("process") }));
  return [
    ui.pageHeader("Workflows", {
      actions: [addressed(view, chartsLink), ui.changeLink("Start workflow", href(["start"]), "primary")],
    }),
    h(
      "div",
      { class: "toolbar" },
      addressed(view, () => ui.choiceLinks(view, "segments", "state", [["", "All"], ...states], ["after"])),
    ),
    h(
      "div",
      { class: "toolbar" },
      ui.searchBox(view, "key", seesValues() ? "Part of a key, or number" : "Number", ["after"]),
      seesValues() && [
        ui.searchBox(view, "argument", "Argument: value or name=value", ["after"]),
        ui.searchBox(view, "label", "Label: name=value", ["after"]),
        ui.searchBox(view, "error", "Text of the error", ["after"]),
      ],
      processBox(view),
      seesValues() && ui.selectBox(view, "waiting", "Reason for waiting", REASONS, ["after"]),
      ui.selectBox(view, "within", "Started", PERIODS, ["after"]),
      addressed(view, () => [
        removable("error_group", "Error: "),
        removable("queue", "Queue "),
        removable("build", "Build "),
        removable("forked_from", "Forks of #"),
      ]),
    ),
    matches(view),
    list,
  ];
}
