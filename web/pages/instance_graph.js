// The graph of an instance's workflow, colored by the state of its calls.
import { sql } from "../lib/api.js";
import { matchCalls } from "../lib/dataflow.js";
import { h } from "../lib/dom.js";
import { count, sum } from "../lib/format.js";
import { href } from "../lib/view.js";
import { NODES_MAX, drawGraph, isStep, loadGraph } from "../components/graph.js";
import { live, once } from "../components/live.js";
import { card, empty, muted, toneOf } from "../components/widgets.js";
import { CALL_STATE } from "./instance_timeline.js";

/** @typedef {import("../lib/view.js").View} View */
/** @typedef {import("../lib/dataflow.js").Graph} Graph */
/** @typedef {import("../lib/dataflow.js").GraphNode} GraphNode */
/** @typedef {{process: string, state: string, total: number, ref: number}} Calls Some calls that are in one state. */
/** @typedef {{calls: Calls[], certain: boolean}} Match */

const SUBWORKFLOWS_MAX = 20;
/** The first of these states that any call has gives the node its color. */
const URGENCY = ["failed", "running", "backoff", "ready", "waiting", "done", "cancelled"];
const SHARED_NOTE = "Shared: these nodes call the same process, and the counts are for all of them together.";

/** Loads the graph of a workflow and those of the workflows that it calls. @param {import("../lib/api.js").Row} definition */
async function loadGraphs({ name: process, version, kind }) {
  /** @type {Map<string, Graph>} */
  const graphs = new Map(kind === "workflow" ? [[process, await loadGraph(process, version)]] : []);
  for (const { nodes } of graphs.values())
    for (const { kind, label } of nodes)
      if (kind === "workflow" && !graphs.has(label) && graphs.size <= SUBWORKFLOWS_MAX)
        graphs.set(label, await loadGraph(label, 0));
  return { root: graphs.get(process), graphs };
}

/** One row for each call of a process that has few, and one for each state otherwise. @param {number} id */
async function loadCalls(id) {
  const rows = await sql(
    `SELECT process, kind, state, count(*) AS total, min(ref) AS ref
      FROM (SELECT process, kind, ${CALL_STATE} AS state, ref, count(*) OVER (PARTITION BY process) AS siblings
        FROM pi_call AS c WHERE instance = ?1)
      GROUP BY process, kind, state, iif(siblings <= ${NODES_MAX}, ref, 0) ORDER BY 5`,
    id,
  );
  return rows.map(
    (row) =>
      /** @type {Calls} */ ({
        ...row,
        state: row.state === "running" && row.kind !== "process" ? "waiting" : row.state,
      }),
  );
}

/** The processes whose calls a node stands for. @param {GraphNode} node @param {Map<string, Graph>} graphs */
function processesOf(node, graphs) {
  const reached = new Set([node]);
  for (const { kind, label } of reached)
    if (kind === "workflow") for (const inner of graphs.get(label)?.nodes ?? []) reached.add(inner);
  return new Set([...reached].flatMap(({ process }) => process ?? []));
}

/**
 * A call of the workflow itself stands for no calls: those of every round are shown on the same nodes.
 * @param {Graph} root @param {Map<string, Graph>} graphs @param {Calls[]} calls @returns {Map<GraphNode, Match>}
 */
function matchNodes(root, graphs, calls) {
  const isRecursion = (/** @type {GraphNode} */ node) => node.kind === "workflow" && node.label === root.name;
  const steps = root.nodes.slice(0, NODES_MAX).filter((node) => isStep(node) && !isRecursion(node));
  const processes = new Map(steps.map((node) => [node, processesOf(node, graphs)]));
  const callers = (/** @type {string} */ process) => steps.filter((node) => processes.get(node)?.has(process));
  /** @type {Map<GraphNode, Match>} */
  const matches = new Map();
  for (const node of steps) {
    if (matches.has(node)) continue;
    const own = calls.filter(({ process }) => processes.get(node)?.has(process));
    const rivals = [...new Set(own.map(({ process }) => process))].flatMap(callers);
    const direct = rivals.every(({ process }) => process) && own.every(({ total }) => total === 1);
    if (rivals.length > 1 && direct && !root.nodes.some(isRecursion))
      for (const [rival, match] of matchCalls(root, rivals, own)) matches.set(rival, match);
    else matches.set(node, { calls: own, certain: rivals.every((rival) => rival === node) });
  }
  return matches;
}

/** @param {View} view @param {GraphNode} node @param {Match} match @returns {import("../components/graph.js").Decoration} */
function decorate(view, node, { calls, certain }) {
  const present = URGENCY.map((state) => ({
    state,
    total: sum(calls, (row) => (row.state === state ? row.total : 0)),
  })).filter(({ total }) => total > 0);
  if (present.length === 0) return { tone: "unreached", detail: "not reached" };
  const single = calls.length === 1 && calls[0].total === 1;
  const counts = present.slice(0, 3).map(({ state, total }) => `${count(total)} ${state}`);
  const detail = !certain ? `shared: ${counts.join(", ")}` : single ? present[0].state : counts.join(", ");
  const target = single ? { call: calls[0].ref } : { tab: null, process: node.process };
  const address = node.kind === "workflow" ? href(["definitions", node.label]) : view.link(target);
  return { tone: toneOf(present[0].state), dashed: !certain, detail, address };
}

/** @param {View} view @param {number} id @param {import("../lib/api.js").Row} definition */
export function instanceGraph(view, id, definition) {
  return once(
    view,
    () => loadGraphs(definition),
    ({ root, graphs }) => {
      if (!root) return card(null, empty("workflow", "This instance is a single call of a process"));
      const render = (/** @type {Calls[]} */ calls) => {
        const matches = matchNodes(root, graphs, calls);
        const drawing = drawGraph(root, (node) => {
          const match = matches.get(node);
          return match ? decorate(view, node, match) : {};
        });
        return card(null, [
          drawing,
          [...matches.values()].some(({ certain }) => !certain) && h("footer", {}, muted(SHARED_NOTE)),
        ]);
      };
      return live(view, () => loadCalls(id), render, 1000);
    },
  );
}
