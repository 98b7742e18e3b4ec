// The output of jobs or of a project, merged in order of time. The address has the filters.
import { ApiError, consistency, getLines, interrupt, isTransient, messageOf, now, sql } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { parseDuration } from "../lib/flow.js";
import { capitalize, count, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { dependent, once } from "../components/live.js";
import { logOutput } from "../components/logs.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Query} Query */
/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const TAIL = 100;
const FOUND_MAX = 1000;
const FOUND_CHARACTERS = 300_000;
const RETRY_MS = 1000;
/** The clocks of nodes may differ by this much, so a stream that continues starts this far before its newest line. */
const SKEW_MS = 300_000;

/** A duration before now, or a local time. @param {string} text */
function parseTime(text) {
  if (text.trim() === "") return null;
  const ago = parseDuration(text.trim());
  const [, date, clock = "00:00"] = /^(\d{4}-\d\d-\d\d)(?:[ T](.+))?$/.exec(text.trim()) ?? [];
  const time = ago ? Math.round(now() - ago) : Date.parse(`${date}T${clock}`);
  if (Number.isNaN(time)) throw new Error('Write a time as "2h" or "2030-01-31 17:05".');
  return Math.max(time, 1);
}

/** How far each stream of each attempt has been displayed. Lines of the same millisecond are told apart by counting. */
class Positions {
  /** @type {Map<string, {time: number, shown: number, read: number, isCut: boolean}>} */
  #streams = new Map();
  newest = 0;

  /** The next lines begin before those that were displayed. A tail may have left out some of its first millisecond. */
  rewind() {
    for (const stream of this.#streams.values()) stream.read = stream.isCut ? -Infinity : 0;
  }

  /** Returns whether the line is new. @param {Row} line @param {boolean} ofTail */
  advance({ allocation, stream: name, time_ms: time }, ofTail) {
    const key = `${allocation} ${name}`;
    const stream = this.#streams.get(key);
    this.newest = Math.max(this.newest, time);
    if (stream && stream.read < stream.shown && time <= stream.time) {
      if (time === stream.time) stream.read++;
      return false;
    }
    const shown = stream?.time === time ? (stream?.shown ?? 0) + 1 : 1;
    this.#streams.set(key, { time, shown, read: shown, isCut: ofTail && shown >= TAIL });
    return true;
  }
}

/** After an interruption, the output continues from its last line. @param {View} view @param {Query} source */
function results(view, source) {
  const { output, append, summary } = logOutput();
  const status = h("div", { class: "log-status" }, "Loading…");
  const warnings = h("div", { class: "stack" });
  /** @type {Set<string>} */
  const told = new Set();
  const positions = new Positions();
  let [lines, characters] = [0, 0];
  /** @param {Query} query */
  const read = async (query) => {
    for await (const items of getLines("logs", { ...query, ...consistency() }, view.signal)) {
      const pieces = [];
      for (const item of items) {
        const { warning, complete, time_ms, name, task, text } = item;
        if (text !== undefined && !positions.advance(item, query.tail !== null)) continue;
        if (item.transient) {
          append(pieces);
          throw new ApiError(503, `${warning}.`);
        }
        if (warning && told.size < 20 && !told.has(warning))
          warnings.append(ui.notice("waiting", "Some output is missing", capitalize(warning)));
        if (warning) told.add(warning);
        if (text !== undefined) pieces.push({ source: "", text: `${timestamp(time_ms)} ${name}-${task} | ${text}\n` });
        characters += text?.length ?? 0;
        const full = !query.follow && text !== undefined && (++lines === FOUND_MAX || characters > FOUND_CHARACTERS);
        if (!full && complete === undefined) continue;
        append(pieces);
        return full ? `These are the first ${count(lines)} lines. Set a later "Since" for more.` : "End of the output.";
      }
      append(pieces);
      patch(status, summary(query.follow ? "Following." : "Searching…"));
    }
    return interrupt();
  };
  const readAll = async () => {
    const [since, until, grep] = [parseTime(view.get("since")), parseTime(view.get("until")), view.get("grep")];
    const searching = since !== null || until !== null || grep !== "";
    const follow = !searching || view.get("follow") !== "";
    const first = { ...source, since, until, grep, ignore_case: true, follow, all_attempts: true };
    for (;;) {
      const start = positions.newest > 0 ? { since: Math.max(since ?? 1, positions.newest - SKEW_MS) } : null;
      try {
        return await read({ ...first, ...start, tail: searching || start ? null : TAIL });
      } catch (error) {
        if (!isTransient(error) || view.signal.aborted) throw error;
        patch(status, summary(`${capitalize(messageOf(error))} Reconnecting…`));
        positions.rewind();
        await view.pause(RETRY_MS);
      }
    }
  };
  readAll().then(
    (text) => patch(status, summary(text)),
    (error) => patch(status, `Cannot read the log. ${capitalize(messageOf(error))}`),
  );
  return [warnings, h("div", { class: "log" }, output, status)];
}

const PERSONAL_JOBS = `SELECT id, job_label FROM job WHERE id IN (SELECT value FROM json_each(?)) AND job_label IS NOT NULL`;

/** Names the personal jobs among the ids. @param {View} view @param {string} jobs */
function personalNotices(view, jobs) {
  const ids = jobs.match(/(?<=^|,)\d+(?=,|$)/g)?.map(Number);
  const notice = (/** @type {Row} */ { id, job_label }) =>
    ui.notice(
      "neutral",
      [ui.link(href(["jobs", id]), `${job_label} #${id}`), " is a personal job"],
      ["It writes its output to files, which this command names: ", h("code", {}, `clusterctl logs ${id}`)],
    );
  return (
    ids &&
    once(
      view,
      () => sql(PERSONAL_JOBS, JSON.stringify(ids)),
      (rows) => rows.map(notice),
    )
  );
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
    if (!job && !project) return ui.empty("search", "Name jobs or a project");
    return [personalNotices(child, job), ...results(child, { job, project })];
  }),
];
