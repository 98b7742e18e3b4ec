// Questions about the data flow of a workflow: what precedes a node, and which calls of an instance belong to it.

/** @typedef {{id: number, kind: string, label: string, process?: string, group: number | null}} GraphNode */
/** @typedef {{from: number, to: number, label: string}} Edge */
/** @typedef {{name: string, type: string, keyed: boolean}} Signal */
/** @typedef {{name: string, signals?: Signal[], nodes: GraphNode[], edges: Edge[], groups: {id: number, label: string, parent: number | null}[]}} Graph */

/** The edges on all paths that lead to a node. @param {Graph} graph @param {number} id */
export function upstream({ edges }, id) {
  /** @type {Map<number, Edge[]>} */
  const incoming = new Map(edges.map(({ to }) => [to, []]));
  for (const edge of edges) incoming.get(edge.to)?.push(edge);
  const reached = new Set([id]);
  const found = [];
  for (const node of reached)
    for (const edge of incoming.get(node) ?? []) {
      found.push(edge);
      reached.add(edge.from);
    }
  return found;
}

/** @param {Graph} graph @param {number | null} id @returns {boolean} */
function repeats(graph, id) {
  const group = graph.groups.find((candidate) => candidate.id === id);
  return group !== undefined && (group.label.includes("each") || repeats(graph, group.parent));
}

/**
 * The catalog records the process of a call but not its place in the source. Where several nodes call one process,
 * this matches calls to nodes for as long as the order of the data flow leaves only one possibility.
 * @template Call
 * @param {Graph} graph @param {GraphNode[]} nodes @param {Call[]} calls In the order in which they were made.
 * @returns {Map<GraphNode, {calls: Call[], certain: boolean}>} If not certain, the calls are those of several nodes.
 */
export function matchCalls(graph, nodes, calls) {
  const matches = new Map();
  const paths = new Map(nodes.map((node) => [node, upstream(graph, node.id)]));
  const alwaysRuns = (/** @type {GraphNode} */ node) =>
    paths.get(node)?.every(({ label }) => label === "" || label === "after");
  /** @param {GraphNode} first @param {GraphNode} second */
  const precedes = (first, second) => paths.get(second)?.some(({ from }) => from === first.id) && alwaysRuns(first);
  const runOnce = calls.length <= nodes.length && !nodes.some(({ group }) => repeats(graph, group));
  let [open, rest] = [nodes, calls];
  while (runOnce && rest.length > 0) {
    const next = open.filter((node) => !open.some((other) => precedes(other, node)));
    if (next.length !== 1) break;
    matches.set(next[0], { calls: [rest[0]], certain: true });
    [open, rest] = [open.filter((node) => node !== next[0]), rest.slice(1)];
  }
  for (const node of open) matches.set(node, { calls: rest, certain: rest.length === 0 });
  return matches;
}
