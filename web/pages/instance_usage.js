// The CPU time and peak memory of an instance's attempts, beside what they asked for.
import { getPage } from "../lib/api.js";
import { bytes, duration } from "../lib/format.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/view.js").View} View */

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
    ["Memory requested", ({ memory }) => (memory === null ? "–" : bytes(memory)), "number optional"],
    ["Peak memory", ({ peak_memory }) => bytes(peak_memory), "number"],
  ];
  return live(
    view,
    () => getPage(`instances/${id}/usage`, { after: view.get("after") }),
    ({ items, next }) => [
      ui.card(null, items.length > 0 ? table(items, columns) : ui.empty("workflow", "No step's program has exited")),
      items.length > 0 && ui.muted("A peak includes mapped files, so it can exceed the memory that the step needs."),
      cursorPager(view, next),
    ],
  );
}
