// The workers that are connected to the cluster, and what they serve.
import { get, hasLeader } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { live } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */

const NAMES_SHOWN = 30;

/** @param {Row} worker */
const served = ({ processes }) =>
  h(
    "div",
    { class: "names" },
    processes
      .slice(0, NAMES_SHOWN)
      .map((/** @type {string} */ name) => ui.link(href(["definitions", name]), ui.clip(name))),
    processes.length > NAMES_SHOWN && ui.muted(`and ${count(processes.length - NAMES_SHOWN)} more`),
  );

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  ["Worker", ({ id, host, pid }) => [ui.clip(host ?? id), pid !== null && ui.muted(` pid ${pid}`)], "narrow"],
  ["Node", ({ node }) => ui.clip(node ?? "–"), "optional"],
  ["Serves", served, "fill narrow"],
  ["Steps", ({ running, concurrency }) => `${count(running)} of ${count(concurrency)}`, "number"],
  ["Activations", ({ activations }) => count(activations), "number optional"],
];

/** @param {Row[] | null} workers @param {string} search */
function list(workers, search) {
  if (workers === null) return ui.empty("worker", "Only the leader knows the workers, and there is none");
  if (workers.length === 0)
    return ui.empty(
      "worker",
      "No worker is connected",
      "A worker is your own program that runs steps and workflow functions.",
    );
  const found = workers.filter(({ host, node, processes }) =>
    [host, node, ...processes].some((name) => name?.toLowerCase().includes(search)),
  );
  return found.length > 0
    ? table(found, COLUMNS, { key: ({ id }) => id })
    : ui.empty("search", "No worker matches this filter");
}

/** @param {import("../lib/view.js").View} view */
export function workersPage(view) {
  const load = async () => (hasLeader() ? (await get("workers")).items : null);
  return [
    ui.pageHeader("Workers"),
    h("div", { class: "toolbar" }, ui.searchBox(view, "name", "Filter by host, node or definition")),
    live(view, load, (workers) => ui.card(null, list(workers, view.get("name").trim().toLowerCase()))),
  ];
}
