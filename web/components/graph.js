// Draws the data flow of a workflow.
import { consistency, get, path } from "../lib/api.js";
import { upstream } from "../lib/dataflow.js";
import { h, svg } from "../lib/dom.js";
import { count, shorten } from "../lib/format.js";
import { layOut } from "../lib/layout.js";
import { iconPath } from "./icons.js";
import { empty } from "./widgets.js";

/** @typedef {import("../lib/dataflow.js").Graph} Graph */
/** @typedef {import("../lib/dataflow.js").GraphNode} GraphNode */
/** @typedef {{tone?: import("./widgets.js").Tone | "unreached", dashed?: boolean, detail?: string, address?: string}} Decoration */
/** @typedef {import("../lib/layout.js").Box} Box */

export const NODES_MAX = 200;
const EDGES_MAX = 600;
/** @type {Map<string, import("./icons.js").IconName>} The kinds of nodes that do work. */
const STEP_ICONS = new Map([
  ["process", "job"],
  ["workflow", "workflow"],
  ["sleep", "waiting"],
  ["signal", "send"],
]);

/** @param {string} name @param {number} version 0 for the newest. @returns {Promise<Graph>} */
export const loadGraph = (name, version) =>
  get(path`definitions/${name}/graph`, { version: version || null, ...consistency() });

/** @param {{kind: string}} node */
export const isStep = ({ kind }) => STEP_ICONS.has(kind);

const ruler = h("canvas").getContext("2d");

/** @param {string} text @param {string} font A weight and a size, as in diagrams.css. */
function textWidth(text, font) {
  if (!ruler) return 9 * text.length;
  ruler.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
  return Math.ceil(ruler.measureText(text).width);
}

/** @param {GraphNode} node @param {Decoration} decoration @param {string | undefined} group The label of its group. */
function shape({ kind, label }, { tone, dashed, detail, address }, group) {
  const text = shorten(label || kind, 32);
  const name = STEP_ICONS.get(kind);
  const second = detail ?? kind;
  const width = name
    ? Math.max(textWidth(text, "550 13px"), textWidth(second, "11px")) + 48
    : textWidth(text, "500 12px") + 24;
  const height = name ? 48 : 26;
  const parts = [
    svg("title", {}, isStep({ kind }) || kind === "input" ? `${kind} ${label}` : label, group && `, in ${group}`),
    svg("rect", { width, height, rx: name ? 9 : 13, "stroke-dasharray": dashed && "4 3" }),
    name
      ? [
          svg("path", { d: iconPath(tone && tone !== "unreached" ? tone : name), transform: "translate(11 16)" }),
          svg("text", { x: 35, y: 21 }, text),
          svg("text", { class: "detail", x: 35, y: 37 }, second),
        ]
      : svg("text", { x: width / 2, y: 17 }, text),
  ];
  /** @param {number} x @param {number} y The center. */
  const draw = (x, y) => {
    const transform = `translate(${x - width / 2} ${y - height / 2})`;
    return svg(
      address ? "a" : "g",
      { class: `node ${name ? (tone ?? "") : "minor"}`, href: address, transform },
      parts,
    );
  };
  return { width, height, draw };
}

/** @param {Box[]} route @param {(along: number, across: number) => number[]} point */
function arrow(route, point) {
  const sign = Math.sign(route[1].along - route[0].along);
  const exit = (/** @type {Box} */ box) => box.along + (sign * box.length) / 2;
  const curves = route.slice(1).map((box, i) => {
    const last = i === route.length - 2;
    const entry = box.along - sign * (box.length / 2 + (last ? 6 : 0));
    const middle = (exit(route[i]) + entry) / 2;
    const curve = `C${point(middle, route[i].across)} ${point(middle, box.across)} ${point(entry, box.across)}`;
    return last ? curve : `${curve}L${point(exit(box), box.across)}`;
  });
  const d = `M${point(exit(route[0]), route[0].across)}${curves.join("")}`;
  return svg("path", { class: "edge", d, "marker-end": "url(#arrow)" });
}

/**
 * Parameters are used almost everywhere. To keep the drawing readable, one is linked only to the first nodes that it reaches.
 * @param {Graph} graph
 */
function visibleEdges(graph) {
  const inputs = new Set(graph.nodes.filter(({ kind }) => kind === "input").map(({ id }) => id));
  const implied = (/** @type {import("../lib/dataflow.js").Edge} */ edge) =>
    inputs.has(edge.from) && upstream(graph, edge.to).some(({ from, to }) => from === edge.from && to !== edge.to);
  return graph.edges.filter((edge) => edge.from !== edge.to && !implied(edge));
}

/**
 * The graph runs from left to right if that fits the page, and downwards otherwise.
 * @param {Graph} graph @param {(node: GraphNode) => Decoration} decorate
 */
export function drawGraph(graph, decorate) {
  const { name, nodes, edges, groups } = graph;
  if (nodes.length === 0) return empty("workflow", "This workflow has no steps");
  if (nodes.length > NODES_MAX || edges.length > EDGES_MAX)
    return empty(
      "workflow",
      `The graph is too large to draw (${count(nodes.length)} nodes)`,
      `Export it with clusterctl workflow graph ${name}.`,
    );
  const index = new Map(nodes.map(({ id }, i) => [id, i]));
  const links = visibleEdges(graph);
  const pairs = links.map(({ from, to }) => /** @type {[number, number]} */ ([index.get(from), index.get(to)]));
  const shapes = nodes.map((node) => shape(node, decorate(node), groups.find(({ id }) => id === node.group)?.label));
  const texts = links.map(({ label }) => shorten(label, 20));
  const arrange = (/** @type {boolean} */ wide) => {
    /** @param {number} width @param {number} height */
    const size = (width, height) => (wide ? { length: width, breadth: height } : { length: height, breadth: width });
    const labels = texts.map((text) => (text ? size(textWidth(text, "11px") + 6, 14) : null));
    return layOut(
      shapes.map(({ width, height }) => size(width, height)),
      pairs,
      labels,
    );
  };
  const sideways = arrange(true);
  const available = (document.querySelector("main")?.clientWidth ?? 0) - 44;
  const horizontal = sideways.length * 0.85 <= available;
  const { boxes, routes, labelBoxes, length, breadth } = horizontal ? sideways : arrange(false);
  const point = (/** @type {number} */ along, /** @type {number} */ across) =>
    horizontal ? [along, across] : [across, along];
  const [width, height] = point(length, breadth);
  const scale = Math.max(0.7, Math.min(1, available / width));
  const labels = labelBoxes.map((box, i) => {
    const [x, y] = box ? point(box.along, box.across) : [];
    return box && svg("text", { class: "edge-label", x, y: y + 4 }, texts[i]);
  });
  const head = {
    id: "arrow",
    markerWidth: 8,
    markerHeight: 8,
    refX: 1,
    refY: 4,
    orient: "auto",
    markerUnits: "userSpaceOnUse",
  };
  const drawing = svg(
    "svg",
    { width: width * scale, height: height * scale, viewBox: `0 0 ${width} ${height}` },
    svg("marker", head, svg("path", { d: "M0 0.5 7 4 0 7.5z" })),
    routes.map((route) => arrow(route, point)),
    labels,
    shapes.map(({ draw }, i) => draw(.../** @type {[number, number]} */ (point(boxes[i].along, boxes[i].across)))),
  );
  return h("div", { class: "graph", tabindex: 0, role: "group", "aria-label": `Graph of ${name}` }, drawing);
}
