// The output of jobs or of a project, merged in order of time. The address has the filters.
import { consistency, getLines, messageOf, now } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { parseDuration } from "../lib/flow.js";
import { capitalize, count, timestamp } from "../lib/format.js";
import { dependent } from "../components/live.js";
import { logOutput } from "../components/logs.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/view.js").View} View */

const TAIL = 100;
const FOUND_MAX = 1000;
const FOUND_CHARACTERS = 300_000;

/** A duration before now, or a local time. @param {string} text */
function parseTime(text) {
  if (text.trim() === "") return null;
  const ago = parseDuration(text.trim());
  const [, date, clock = "00:00"] = /^(\d{4}-\d\d-\d\d)(?:[ T](.+))?$/.exec(text.trim()) ?? [];
  const time = ago ? Math.round(now() - ago) : Date.parse(`${date}T${clock}`);
  if (Number.isNaN(time)) throw new Error('Write a time as "2h" or "2030-01-31 17:05".');
  return Math.max(time, 1);
}

/** @param {View} view @param {import("../lib/api.js").Query} source */
function results(view, source) {
  const { output, append, summary } = logOutput();
  const status = h("div", { class: "log-status" }, "Loading…");
  const warnings = h("div", { class: "stack" });
  /** @type {Set<string>} */
  const told = new Set();
  const read = async () => {
    const [since, until, grep] = [parseTime(view.get("since")), parseTime(view.get("until")), view.get("grep")];
    const searching = since !== null || until !== null || grep !== "";
    const follow = !searching || view.get("follow") !== "";
    const query = { ...source, since, until, grep, ignore_case: true, follow, tail: searching ? null : TAIL };
    let [lines, characters] = [0, 0];
    for await (const items of getLines("logs", { ...query, ...consistency() }, view.signal)) {
      const pieces = [];
      for (const { warning, complete, time_ms, name, task, text } of items) {
        if (warning && told.size < 20 && !told.has(warning))
          warnings.append(ui.notice("waiting", "Some output is missing", capitalize(warning)));
        if (warning) told.add(warning);
        if (text !== undefined) pieces.push({ source: "", text: `${timestamp(time_ms)} ${name}-${task} | ${text}\n` });
        characters += text?.length ?? 0;
        const full = !follow && text !== undefined && (++lines === FOUND_MAX || characters > FOUND_CHARACTERS);
        if (!full && complete === undefined) continue;
        append(pieces);
        return full ? `These are the first ${count(lines)} lines. Set a later "Since" for more.` : "End of the output.";
      }
      append(pieces);
      patch(status, summary(follow ? "Following." : "Searching…"));
    }
    throw new Error("The connection to the node was interrupted.");
  };
  read().then(
    (text) => patch(status, summary(text)),
    (error) => patch(status, `Cannot read the log. ${capitalize(messageOf(error))}`),
  );
  return [warnings, h("div", { class: "log" }, output, status)];
}

/** @param {View} view */
export const logsPage = (view) => [
  ui.pageHeader("Logs"),
  h(
    "div",
    { class: "toolbar" },
    ui.searchBox(view, "job", "Jobs or services"),
    ui.searchBox(view, "project", "Project"),
    ui.searchBox(view, "grep", "Text"),
    ui.searchBox(view, "since", "Since: 12h"),
    ui.searchBox(view, "until", "Until: 2030-01-31 17:05"),
    ui.selectBox(view, "follow", "After a search", [
      ["", "Stop at the end"],
      ["true", "Follow"],
    ]),
  ),
  dependent(view, ["job", "project", "grep", "since", "until", "follow"], (child) => {
    const job = child
      .get("job")
      .split(/[\s,]+/)
      .filter(Boolean)
      .join(",");
    const project = child.get("project").trim();
    return job || project ? results(child, { job, project }) : ui.empty("search", "Name jobs or a project");
  }),
];
