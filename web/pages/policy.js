// The administrator's partitions and quotas, which the page of the workload shows if there are any.
import { get, hasLeader, optional, sql } from "../lib/api.js";
import { bytes, count, duration } from "../lib/format.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../components/table.js").Column} Column */
/** @typedef {(value: number) => string} Format */
/** @typedef {{partitions: Row[], quotas: Row[]}} Policy */

const ANY = "*";
/** Only the leader knows what is reserved. */
const STORED_QUOTAS = `SELECT owner, cpu / 1000.0 AS cpu, memory, gpus,
  NULL AS reserved_cpu, NULL AS reserved_memory, NULL AS reserved_gpus FROM quota ORDER BY owner`;

/** @param {string} title @param {string} name @param {Format} format @returns {Column} */
const setting = (title, name, format) => [title, (row) => (row[name] === null ? "–" : format(row[name])), "number"];

/** @param {string} title @param {string} name @param {Format} format @returns {Column} */
const limit = (title, name, format) => [
  title,
  ({ [name]: most, [`reserved_${name}`]: used }) =>
    most === null ? "–" : used === null ? format(most) : `${format(used)} of ${format(most)}`,
  "number",
];

/** @type {Column[]} */
const PARTITION_COLUMNS = [
  ["Partition", ({ name, is_default }) => [ui.clip(name), is_default ? ui.muted(" (default)") : null]],
  ["Nodes", ({ tag }) => (tag === ANY ? "all" : ui.clip(tag)), "optional"],
  setting("Default time", "default_time_ms", duration),
  setting("Most time", "max_time_ms", duration),
  setting("Memory per CPU", "memory_per_cpu", bytes),
  setting("Most memory", "max_memory", bytes),
];

/** @type {Column[]} */
const QUOTA_COLUMNS = [
  ["Owner", ({ owner }) => (owner === ANY ? ui.muted("everyone else") : ui.clip(owner))],
  limit("CPUs", "cpu", count),
  limit("Memory", "memory", bytes),
  limit("GPUs", "gpus", count),
];

/** @returns {Promise<Policy>} */
export async function loadPolicy() {
  const [partitions = [], quotas = []] = await Promise.all([
    optional(sql("SELECT * FROM partition ORDER BY name")),
    optional(hasLeader() ? get("quotas") : sql(STORED_QUOTAS)),
  ]);
  return { partitions, quotas };
}

/** @param {Policy} policy */
export const policyCards = ({ partitions, quotas }) => [
  partitions.length > 0 && ui.card("Partitions", table(partitions, PARTITION_COLUMNS)),
  quotas.length > 0 && ui.card("Quotas", table(quotas, QUOTA_COLUMNS)),
];
