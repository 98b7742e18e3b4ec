// Lays out a directed graph in layers, by Sugiyama's method: reverse the edges that close cycles, rank the nodes, add a
// point wherever an edge crosses a layer, and move each node towards its neighbors.

/**
 * `along` and `across` are the center of a box, along the direction of the edges and across it. `length` and `breadth`
 * are its size in the same directions.
 * @typedef {{length: number, breadth: number, rank: number, along: number, across: number, before: Box[], after: Box[]}} Box
 */

const LAYER_GAP = 56;
const LABEL_GAP = 26;
const NODE_GAP = 18;
const SWEEPS = 7;

/** @param {number} length @param {number} breadth @param {number} rank @returns {Box} */
const box = (length, breadth, rank) => ({ length, breadth, rank, along: 0, across: 0, before: [], after: [] });

/** The nodes in an order in which only the edges that close cycles point backwards. @param {number[][]} successors */
function topologicalOrder(successors) {
  const seen = new Set();
  /** @type {number[]} */
  const order = [];
  const visit = (/** @type {number} */ node) => {
    if (seen.has(node)) return;
    seen.add(node);
    successors[node].forEach(visit);
    order.push(node);
  };
  successors.forEach((_, node) => visit(node));
  return order.reverse();
}

/** @param {Box[]} boxes @param {[number, number][]} edges */
function assignRanks(boxes, edges) {
  const successors = boxes.map((_, node) => edges.filter(([from]) => from === node).map(([, to]) => to));
  const order = topologicalOrder(successors);
  const forward = (/** @type {number} */ node) =>
    successors[node].filter((to) => order.indexOf(to) > order.indexOf(node));
  for (const node of order)
    for (const to of forward(node)) boxes[to].rank = Math.max(boxes[to].rank, boxes[node].rank + 1);
  // A node without inputs belongs next to the first node that uses it.
  for (const node of order)
    if (boxes[node].rank === 0 && forward(node).length > 0)
      boxes[node].rank = Math.min(...forward(node).map((to) => boxes[to].rank)) - 1;
}

/** Moves the boxes of a layer as close to their neighbors as they fit. @param {Box[]} layer @param {"before" | "after"} side */
function align(layer, side) {
  for (const item of layer)
    if (item[side].length > 0)
      item.across = item[side].reduce((total, other) => total + other.across, 0) / item[side].length;
  layer.sort((a, b) => a.across - b.across);
  // Boxes that would overlap form a block, which is centered on the mean of their wishes.
  /** @type {{items: Box[], size: number, sum: number}[]} */
  const blocks = [];
  const startOf = (/** @type {(typeof blocks)[0]} */ block) => block.sum / block.items.length;
  for (const item of layer) {
    let block = { items: [item], size: item.breadth + NODE_GAP, sum: item.across - item.breadth / 2 };
    for (let last; (last = blocks.at(-1)) && startOf(last) + last.size > startOf(block); blocks.pop()) {
      const sum = last.sum + block.sum - last.size * block.items.length;
      block = { items: [...last.items, ...block.items], size: last.size + block.size, sum };
    }
    blocks.push(block);
  }
  for (const block of blocks) {
    let at = startOf(block);
    for (const item of block.items) {
      item.across = at + item.breadth / 2;
      at += item.breadth + NODE_GAP;
    }
  }
}

/**
 * Returns a box for each node and label, for each edge the boxes that it passes from its source to its target, and the total size.
 * @param {{length: number, breadth: number}[]} sizes @param {[from: number, to: number][]} edges Without self-loops.
 * @param {({length: number, breadth: number} | null)[]} labels For each edge. A label gets a box of its own, in a layer
 *   of labels, so that it cannot overlap anything.
 */
export function layOut(sizes, edges, labels) {
  const boxes = sizes.map(({ length, breadth }) => box(length, breadth, 0));
  assignRanks(boxes, edges);
  const labelled = [
    ...new Set(edges.flatMap(([from, to], i) => (labels[i] ? Math.min(boxes[from].rank, boxes[to].rank) : []))),
  ];
  const shifted = (/** @type {number} */ rank) => rank + labelled.filter((other) => other < rank).length;
  const labelLayers = new Set(labelled.map((rank) => shifted(rank) + 1));
  for (const item of boxes) item.rank = shifted(item.rank);
  /** @type {(Box | null)[]} */
  const labelBoxes = [];
  const routes = edges.map(([from, to], edge) => {
    const backwards = boxes[from].rank > boxes[to].rank;
    const [first, last] = backwards ? [boxes[to], boxes[from]] : [boxes[from], boxes[to]];
    const points = Array.from({ length: last.rank - first.rank - 1 }, (_, i) => box(0, 0, first.rank + i + 1));
    labelBoxes.push(labels[edge] && Object.assign(points[0], labels[edge]));
    const route = [first, ...points, last];
    for (let i = 1; i < route.length; i++) {
      route[i - 1].after.push(route[i]);
      route[i].before.push(route[i - 1]);
    }
    return backwards ? route.reverse() : route;
  });
  const all = [...new Set([...boxes, ...routes.flat()])];
  /** @type {Box[][]} */
  const layers = Array.from({ length: Math.max(...boxes.map(({ rank }) => rank)) + 1 }, () => []);
  for (const item of all) layers[item.rank].push(item);
  for (let sweep = 0; sweep < SWEEPS; sweep++)
    for (const layer of sweep % 2 === 0 ? layers : [...layers].reverse())
      align(layer, sweep % 2 === 0 ? "before" : "after");

  const least = all.reduce((value, item) => Math.min(value, item.across - item.breadth / 2), Infinity);
  let [length, breadth] = [0, 0];
  for (const [rank, layer] of layers.entries()) {
    const thickness = Math.max(0, ...layer.map((item) => item.length));
    for (const item of layer) {
      item.along = length + thickness / 2;
      item.across -= least;
      item.length ||= thickness;
      breadth = Math.max(breadth, item.across + item.breadth / 2);
    }
    length += thickness + (labelLayers.has(rank) || labelLayers.has(rank + 1) ? LABEL_GAP : LAYER_GAP);
  }
  return { boxes, routes, labelBoxes, length: length - LAYER_GAP, breadth };
}
