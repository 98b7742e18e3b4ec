// The CPU time and peak memory of an instance's attempts beside what they asked for, and their totals by process.
import { getPage, sql } from "../lib/api.js";
import { bytes, count, duration } from "../lib/format.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/view.js").View} View */

/** The run time is that of each step's last attempt. CPU time and peaks cover all attempts. */
const TOTALS = `SELECT process, count(*) AS steps, total(returned_ms - started_ms) AS run_ms, total(cpu_ms) AS cpu_ms,
    max(memory) AS memory, max(peak) AS peak, sum(peak) AS peaks
  FROM pi_call LEFT JOIN (SELECT ref, sum(cpu_ms) AS cpu_ms, max(memory) AS memory, max(peak_memory) AS peak
    FROM pi_usage WHERE instance = ?1 GROUP BY ref) USING (ref)
  WHERE instance = ?1 AND kind IN ('process', 'run') GROUP BY process ORDER BY run_ms DESC, process LIMIT 200`;

const size = (/** @type {number | null} */ value) => (value === null ? "–" : bytes(value));

/** @type {import("../components/table.js").Column[]} */
const TOTAL_COLUMNS = [
  ["Process", ({ process }) => ui.clip(process), "fill"],
  ["Steps", ({ steps }) => count(steps), "number optional"],
  ["Run time", ({ run_ms }) => duration(run_ms), "number"],
  ["CPU time", ({ cpu_ms }) => duration(cpu_ms), "number optional"],
  ["Largest request", ({ memory }) => size(memory), "number optional"],
  ["Highest peak", ({ peak }) => size(peak), "number"],
  ["Sum of peaks", ({ peaks }) => size(peaks), "number optional"],
];

/** @param {View} view @param {number} id */
export function instanceUsage(view, id) {
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    [
      "Call",
      ({ ref, process }) => ui.link(view.link({ call: ref }), ui.clip(process ?? ""), ui.muted(` ${ref}`)),
      "fill",
    ],
    ["Attempt", ({ attempt }) => attempt, "number optional"],
    ["CPUs requested", ({ cpu }) => cpu ?? "–", "number optional"],
    ["CPU time", ({ cpu_ms }) => duration(cpu_ms), "number"],
    ["Memory requested", ({ memory }) => size(memory), "number optional"],
    ["Peak memory", ({ peak_memory }) => bytes(peak_memory), "number"],
  ];
  return live(
    view,
    () => Promise.all([getPage(`instances/${id}/usage`, { after: view.get("after") }), sql(TOTALS, id)]),
    ([{ items, next }, totals]) => [
      totals.length > 0 && ui.card("Totals of each process", table(totals, TOTAL_COLUMNS)),
      ui.card(null, items.length > 0 ? table(items, columns) : ui.empty("workflow", "No step's program has exited")),
      items.length > 0 && ui.muted("A peak includes mapped files, so it can exceed the memory that the step needs."),
      cursorPager(view, next),
    ],
  );
}
