// The graph of an instance's workflow, colored by the state of its calls. The catalog records which process a call
// belongs to, but not its place in the source, so nodes for the same process show the same calls.
import { sql, sqlRow } from "../lib/api.js";
import { count, sum } from "../lib/format.js";
import { href } from "../lib/view.js";
import { drawGraph, isStep, loadGraph } from "../components/graph.js";
import { live, once } from "../components/live.js";
import { card, empty, toneOf } from "../components/widgets.js";
import { callState } from "./instance_timeline.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */
/** @typedef {import("../components/graph.js").Graph} Graph */
/** @typedef {import("../components/graph.js").GraphNode} GraphNode */

const SUBWORKFLOWS_MAX = 20;
/** The first of these states that any call has gives the node its color. */
const URGENCY = ["failed", "running", "backoff", "ready", "waiting", "done", "cancelled"];

/** The value of `pi_call.process` for the calls of a node. @param {GraphNode} node */
const processOf = ({ kind, label }) => (kind === "sleep" ? "sleep" : label);

/** Loads the graph of the instance and those of the workflows that it calls. @param {string} id */
async function loadGraphs(id) {
  const { process, version, kind } = await sqlRow(
    "There is no such instance.",
    `SELECT i.process, i.version, p.kind FROM pi_instance AS i
      JOIN process AS p ON p.name = i.process AND p.version = i.version WHERE i.id = ?1`,
    id,
  );
  /** @type {Map<string, Graph>} */
  const graphs = new Map(kind === "workflow" ? [[process, await loadGraph(process, version)]] : []);
  for (const { nodes } of graphs.values())
    for (const { kind, label } of nodes)
      if (kind === "workflow" && !graphs.has(label) && graphs.size <= SUBWORKFLOWS_MAX)
        graphs.set(label, await loadGraph(label, 0));
  return { root: graphs.get(process), graphs };
}

/** The processes whose calls a node stands for. @param {GraphNode} node @param {Map<string, Graph>} graphs */
function processesOf(node, graphs) {
  const reached = new Set([node]);
  for (const { kind, label } of reached)
    if (kind === "workflow") for (const inner of graphs.get(label)?.nodes ?? []) reached.add(inner);
  return new Set([...reached].filter((inner) => isStep(inner) && inner.kind !== "workflow").map(processOf));
}

/**
 * @param {View} view @param {GraphNode} node @param {Row[]} groups The calls of the node, counted by state.
 * @returns {import("../components/graph.js").Decoration}
 */
function decorate(view, node, groups) {
  const totals = URGENCY.map((state) => ({
    state,
    total: sum(groups, (row) => (callState(row) === state ? row.total : 0)),
  }));
  const present = totals.filter(({ total }) => total > 0);
  if (present.length === 0) return { tone: "unreached", detail: "not reached" };
  const single = groups.length === 1 && groups[0].total === 1;
  const detail = single
    ? present[0].state
    : present
        .slice(0, 3)
        .map(({ state, total }) => `${count(total)} ${state}`)
        .join(", ");
  const target = single ? { call: groups[0].ref } : { tab: null, process: processOf(node) };
  const address = node.kind === "workflow" ? href(["definitions", node.label]) : view.link(target);
  return { tone: toneOf(present[0].state), detail, address };
}

/** @param {View} view @param {string} id */
export function instanceGraph(view, id) {
  const loadCalls = () =>
    sql(
      "SELECT process, kind, state, count(*) AS total, max(ref) AS ref FROM pi_call WHERE instance = ?1 GROUP BY 1, 2, 3",
      id,
    );
  return once(
    view,
    () => loadGraphs(id),
    ({ root, graphs }) => {
      if (!root) return card(null, empty("workflow", "This instance is a single call of a process"));
      const render = (/** @type {Row[]} */ calls) =>
        drawGraph(root, (node) => {
          const processes = processesOf(node, graphs);
          return isStep(node)
            ? decorate(
                view,
                node,
                calls.filter(({ process }) => processes.has(process)),
              )
            : {};
        });
      return card(null, live(view, loadCalls, render, 1000));
    },
  );
}
