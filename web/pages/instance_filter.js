// The filter of the list of instances: it is read from the address, and used for the list, its counts and bulk actions.
import { ApiError, now } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { parseDuration } from "../lib/flow.js";
import { shorten } from "../lib/format.js";
import { href } from "../lib/view.js";

/** @typedef {import("../lib/view.js").View} View */

export const STATES = ["running", "paused", "completed", "failed", "stuck", "cancelled"];
export const PHASES = ["queued", "delayed", "cancelling"];
/** The parameters of the address that select instances. */
export const FILTERS = [
  "state",
  "process",
  "key",
  "argument",
  "label",
  "error",
  "error_group",
  "waiting",
  "queue",
  "build",
  "forked_from",
  "within",
];

/**
 * Turns "customer=4711, region=eu" into a JSON object. A comma that no name follows belongs to the value.
 * @param {string} text @returns {string} Empty if there is no label.
 */
export const parseLabels = (text) => labelsJson(text.trim() ? text.trimStart().split(/,\s*(?=[\w./:-]+=)/) : []);

/** @param {string[]} labels Each is NAME=VALUE. @returns {string} A JSON object, or empty if there is no label. */
export function labelsJson(labels) {
  const pairs = labels.map((label) => {
    const at = label.indexOf("=");
    if (at < 1) throw new ApiError(400, "Write each label as name=value.");
    return [label.slice(0, at), label.slice(at + 1)];
  });
  if (new Set(pairs.map(([name]) => name)).size < pairs.length) throw new ApiError(400, "A label has only one value.");
  return pairs.length > 0 ? JSON.stringify(Object.fromEntries(pairs)) : "";
}

/** Each label links to the instances that have it. @param {Record<string, string>} labels */
export const labelChips = (labels) =>
  Object.entries(labels).map(([name, value]) => {
    const label = `${name}=${value}`;
    return h("a", { class: "chip label", href: href(["workflows"], { label }), title: label }, shorten(label, 60));
  });

/** The query parameters of the API. @param {View} view @returns {import("../lib/api.js").Query} */
export function filterOf(view) {
  const within = parseDuration(view.get("within"));
  return {
    [PHASES.includes(view.get("state")) ? "phase" : "state"]: view.get("state"),
    process: view.get("process"),
    labels: parseLabels(view.get("label")),
    error: view.get("error"),
    error_group: view.get("error_group"),
    waiting: view.get("waiting"),
    queue: view.get("queue"),
    build: view.get("build"),
    key_contains: view.get("key").trim(),
    argument: view.get("argument").trim(),
    forked_from: view.get("forked_from"),
    since: within ? Math.round(now() - within) : null,
  };
}
