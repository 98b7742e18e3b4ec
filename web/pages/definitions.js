// Registered workflows, processes and jobs: the list, and one definition with its source and graph.
import { consistency, get, getRow, path, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { isFunction, settingsOf } from "../lib/flow.js";
import { shorten } from "../lib/format.js";
import { href } from "../lib/view.js";
import { codeBlock, highlight } from "../components/code.js";
import { drawGraph, loadGraph } from "../components/graph.js";
import { addressed, dependent, live, once } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { loadInstances } from "./instance_build.js";
import { instancesTable } from "./instances.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const LIST_MAX = 500;

/** The newest version of each definition. @param {string} kind "" for all. @param {string} filter Part of the name. */
export async function loadDefinitions(kind, filter) {
  const query = { search: filter.trim(), limit: LIST_MAX, ...consistency() };
  const kinds = kind ? [kind] : ["workflow", "process", "job"];
  const pages = await Promise.all(kinds.map((one) => get("definitions", { ...query, kind: one })));
  return /** @type {Row[]} */ (pages.flatMap(({ items }) => items).slice(0, LIST_MAX));
}

/** A version never changes. @type {Map<string, Row>} */
const loaded = new Map();

/** @param {string} name @param {number} version 0 for the newest. */
export async function loadDefinition(name, version) {
  const label = version ? `${name}@${version}` : name;
  const definition =
    loaded.get(label) ??
    (await getRow(`There is no definition ${label}.`, path`definitions/${name}`, { version: version || null }));
  if (version) loaded.set(label, definition);
  return definition;
}

/** @param {Row[]} rows @param {(row: Row) => string} address */
export const definitionsTable = (rows, address) => [
  table(
    rows,
    [
      ["Name", ({ name, paused }) => [ui.clip(name), paused === 1 && [" ", ui.badge("paused")]]],
      ["Kind", ({ kind }) => h("span", { class: kind === "workflow" ? "chip accent" : "chip" }, kind)],
      ["Signature", ({ signature }) => h("code", {}, highlight(shorten(signature, 200))), "fill optional"],
      ["Version", ({ version }) => version, "number"],
      ["Registered", ({ registered_ms }) => ui.time(registered_ms), "number optional"],
    ],
    { key: ({ name }) => name, address },
  ),
  rows.length === LIST_MAX &&
    h("footer", {}, ui.muted(`These are the first ${LIST_MAX}. Filter by name to find others.`)),
];

/** @param {View} view */
export function noDefinitions(view) {
  if (view.get("name") || view.get("kind")) return ui.empty("search", "No definition matches this filter");
  const help = "Workflows, processes and jobs are written in .flow files.";
  return ui.empty("code", "Nothing is registered yet", help, ui.command("clusterctl process register hello.flow"));
}

/** @param {View} view */
export function definitionsPage(view) {
  /** @type {[string, string][]} */
  const kinds = [
    ["", "All"],
    ["workflow", "Workflows"],
    ["process", "Processes"],
    ["job", "Jobs"],
  ];
  const render = (/** @type {Row[]} */ rows) =>
    ui.card(
      null,
      rows.length > 0 ? definitionsTable(rows, ({ name }) => href(["definitions", name])) : noDefinitions(view),
    );
  return [
    ui.pageHeader("Definitions"),
    h(
      "div",
      { class: "toolbar" },
      addressed(view, () => ui.choiceLinks(view, "segments", "kind", kinds)),
      ui.searchBox(view, "name", "Filter by name"),
    ),
    live(view, () => loadDefinitions(view.get("kind"), view.get("name")), render, 5000),
  ];
}

/** @param {View} view @param {string} name */
function recentInstances(view, name) {
  const all = ui.link(href(["workflows"], { process: name }), "Show all");
  return live(
    view,
    () => loadInstances({ process: name, limit: 5 }),
    ({ items }) => items.length > 0 && ui.card("Recent instances", instancesTable(items), all),
  );
}

/** @param {View} view @param {Row} definition @param {Row[]} versions */
function details(view, { name, version, kind, source, signature }, versions) {
  const choices = versions.map(
    (row, i) => /** @type {[string, string]} */ ([i === 0 ? "" : String(row.version), `Version ${row.version}`]),
  );
  const picker = ui.selectBox(view, "version", "Version", choices);
  if (version === versions[0].version) picker.querySelector(`[value="${version}"]`)?.remove();
  const inCode = isFunction({ source });
  const startable = kind !== "job" || (settingsOf(source ?? "").get("type") ?? "batch") === "batch";
  const actions = [
    versions.length > 1 && picker,
    kind === "job" && ui.linkButton("Show jobs", null, href(["jobs"], { name, state: "all" })),
    inCode && ui.linkButton("Show workers", null, href(["workers"], { name })),
    startable && ui.changeLink("Start", href(["start", name], { version }), "primary"),
  ];
  const graph = (/** @type {import("../lib/dataflow.js").Graph} */ flow) =>
    ui.card(
      "Graph",
      drawGraph(flow, ({ kind, label }) =>
        kind === "process" || kind === "workflow" ? { address: href(["definitions", label]) } : {},
      ),
    );
  const note = h("code", {}, highlight(shorten(signature, 1000)));
  return [
    ui.pageHeader(`${name}@${version}`, {
      parent: ["Definitions", href(["definitions"])],
      beside: h("span", { class: "chip" }, kind),
      actions,
      note,
    }),
    source !== null && ui.card(inCode ? "Declaration" : "Source", codeBlock(source, "source")),
    kind === "workflow" && !inCode && once(view, () => loadGraph(name, version), graph),
    kind !== "job" && recentInstances(view, name),
  ];
}

/** @param {View} view @param {string} name */
export function definitionPage(view, name) {
  const load = () =>
    Promise.all([
      loadDefinition(name, view.number("version")),
      sql("SELECT version FROM process WHERE name = ?1 ORDER BY version DESC LIMIT 200", name),
    ]);
  return dependent(view, ["version"], (child) =>
    once(child, load, ([definition, versions]) => details(child, definition, versions)),
  );
}
