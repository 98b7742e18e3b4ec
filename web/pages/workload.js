// The tasks and steps that run or wait, with what they have or ask for.
import { getPage } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { addressed, live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { drainNotices } from "./node.js";
import { loadPolicy, policyCards } from "./policy.js";

/** @typedef {import("../lib/api.js").Row} Row */

/** @type {[string, string][]} */
const STATES = [
  ["", "All"],
  ["waiting", "Waiting"],
  ["running", "Running"],
];

/** Each filter is a parameter of the route, and matches a whole name. */
const FILTERS = [
  ["name", "Job, workflow or process"],
  ["owner", "Owner"],
  ["node", "Node"],
];

/** @param {Row} row */
function resourcesOf({ cpu, memory, resources, resource_ids }) {
  const counted = resource_ids
    ? Object.entries(resource_ids).map(([name, ids]) => `${name}=${ids}`)
    : Object.entries(resources ?? {}).map(([name, number]) => `${number} ${name}`);
  return [cpu && `${cpu} CPU`, memory && bytes(memory), ...counted].filter(Boolean).join(", ");
}

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  [
    "Work",
    ({ kind, name, label, job, instance }) => [
      ui.clip(label ?? name),
      ui.muted(kind === "job" ? ` #${job}` : ` in #${instance}`),
    ],
  ],
  ["State", ({ state }) => ui.badge(state)],
  ["Count", (row) => count(row.count), "number optional"],
  ["Owner", ({ owner }) => (owner ? ui.link(href(["workload"], { owner }), ui.clip(owner)) : "–"), "optional"],
  ["Priority", ({ priority }) => priority, "number optional"],
  ["Resources", resourcesOf, "optional"],
  ["Node, or why it waits", ({ node, why }) => node ?? why, "reason"],
  ["Since", ({ since_ms }) => ui.time(since_ms), "number optional"],
];

/** @param {Row} row */
const address = ({ kind, job, instance, ref }) =>
  kind === "job" ? href(["jobs", job]) : href(["workflows", instance], { call: ref });

/** @param {import("../lib/view.js").View} view */
export const workloadPage = (view) => [
  ui.pageHeader("Workload"),
  h(
    "div",
    { class: "toolbar" },
    addressed(view, () => ui.choiceLinks(view, "segments", "state", STATES, ["after"])),
    FILTERS.map(([name, label]) => ui.searchBox(view, name, label, ["after"])),
  ),
  drainNotices(view),
  live(
    view,
    () =>
      Promise.all([
        getPage("workload", {
          ...Object.fromEntries(FILTERS.map(([name]) => [name, view.get(name).trim()])),
          state: view.get("state"),
          after: view.get("after"),
        }),
        loadPolicy(),
      ]),
    ([{ items, next }, policy]) => [
      ui.card(
        null,
        items.length > 0
          ? table(items, COLUMNS, { address })
          : ui.empty("job", "There is no such work", "A filter matches only a whole name."),
      ),
      cursorPager(view, next),
      policyCards(policy),
    ],
    3000,
  ),
];
