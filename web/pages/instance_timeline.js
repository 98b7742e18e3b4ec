// The calls of an instance on a time axis. One page of calls is loaded at a time, so large instances stay fast.
import { getPage, now, sql } from "../lib/api.js";
import { h, svg } from "../lib/dom.js";
import { tokenize } from "../lib/flow.js";
import { capitalize, count, duration, elapsed, relative, shorten, sum, timestamp } from "../lib/format.js";
import { withFileNames } from "../lib/json.js";
import { icon } from "../components/icons.js";
import { live } from "../components/live.js";
import { numberedPager, pageOffset, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { explain } from "./instance_actions.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 100;
const STATES = ["running", "waiting", "failed", "done", "cancelled"];
/** What the bars of some calls show beyond their rows: failed attempts, and whether they undo something. */
const MARKS = `SELECT ref, time_ms, iif(kind = 'call', json_extract(detail, '$.purpose'), NULL) AS purpose FROM pi_history
  WHERE instance = ?1 AND ref IN (SELECT value FROM json_each(?2))
  AND (kind IN ('attempt_failed', 'attempt_lost', 'call_failed') OR kind = 'call' AND instr(detail, '"purpose":'))
  ORDER BY kind <> 'call', seq DESC LIMIT 1000`;

/** Whether a call has attempts, unlike a sleep or a wait. @param {Row} call */
export const hasAttempts = ({ kind }) => kind === "process" || kind === "run";

/** SQL for the state of the row `c` of pi_call, in which a step whose job has not started is still ready. */
export const CALL_STATE = "iif(c.state = 'running' AND c.kind = 'process' AND c.started_ms IS NULL, 'ready', c.state)";

/** Whether a step waits to be dispatched, or for its job to start. @param {Row} call */
export const awaitsStart = ({ kind, state, started_ms }) =>
  state === "ready" || (state === "running" && kind === "process" && started_ms === null);

/** @param {string | undefined} purpose "undo" or "finally". */
export const purposeChip = (purpose) => purpose && h("span", { class: "chip accent purpose" }, icon("revert"), purpose);

/** @param {View} view @param {number} id @param {() => Promise<Row>} loadInstance */
async function load(view, id, loadInstance) {
  const [process, search] = [view.get("process"), view.get("search").trim()];
  const page = { process, search, progress: view.get("state"), offset: pageOffset(view, PAGE_SIZE), limit: PAGE_SIZE };
  const [instance, { items: groups }, { items: calls }] = await Promise.all([
    loadInstance(),
    getPage(`instances/${id}/progress`, { process, search }),
    getPage(`instances/${id}/calls`, { ...page, brief: true }, ["args"]),
  ]);
  const [marks, explanation] = await Promise.all([
    calls.length > 0 ? sql(MARKS, id, JSON.stringify(calls.map(({ ref }) => ref))) : [],
    calls.some(awaitsStart) ? explain(id) : null,
  ]);
  for (const call of calls) {
    const own = marks.filter(({ ref }) => ref === call.ref);
    const retried = call.attempts > 1 || call.state === "backoff";
    call.failures = own.filter(({ purpose }) => retried && !purpose).map(({ time_ms }) => time_ms);
    call.purpose = own.find(({ purpose }) => purpose)?.purpose;
    call.reason = explanation?.reasons.get(call.ref)?.message;
  }
  return { instance, groups, calls };
}

/** Round times from `start` to `end`, about five of them. @param {number} start @param {number} end */
function ticks(start, end) {
  const units = [1, 10, 100, 1000].flatMap((unit) => [unit, 2 * unit, 5 * unit]);
  const seconds = [10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 43_200, 86_400];
  const least = (end - start) / 5;
  const step =
    [...units, ...seconds.map((s) => s * 1000)].find((s) => s >= least) ?? Math.ceil(least / 86_400_000) * 86_400_000;
  const first = Math.ceil(start / step);
  return Array.from({ length: Math.floor(end / step) - first + 1 }, (_, i) => (first + i) * step);
}

/** Draws the axis and the bars for a set of calls. @param {Row} instance @param {Row[]} calls */
function timeScale(instance, calls) {
  const endOf = (/** @type {Row} */ call) => call.returned_ms ?? instance.finished_ms ?? now();
  const start = Math.min(...calls.map((call) => call.called_ms));
  const end = Math.max(start + 5, ...calls.map(endOf));
  const x = (/** @type {number} */ time) => Math.max(0, (99 * (time - start)) / (end - start));
  // Calls that began long after the instance did are measured from the first of them.
  const origin = start - instance.started_ms > end - start ? start : instance.started_ms;
  const marks = ticks(start - origin, end - origin).map((offset) => ({ offset, at: x(origin + offset) }));
  const zero = origin === instance.started_ms ? "0" : timestamp(origin).slice(11, 19);
  // The lines of the axis run down behind all bars, and the table cuts off what is left of them.
  const bottom = `${200 * (calls.length + 1)}%`;
  const grid = marks.map(({ at }) => svg("line", { x1: `${at}%`, x2: `${at}%`, y1: 0, y2: bottom }));
  /** @param {string} classes @param {number} from @param {number} to @param {number} height */
  const span = (classes, from, to, height) =>
    svg("rect", {
      class: classes,
      x: `${x(from)}%`,
      width: `${Math.max(x(to) - x(from), 0.6)}%`,
      y: 17 - height / 2,
      height,
      rx: Math.min(3, height / 2),
    });

  const labels = marks
    .filter(({ at }) => at < 92)
    .map(({ offset, at }) => svg("text", { x: `${at}%`, dx: 4, y: 21 }, offset === 0 ? zero : duration(offset)));
  const bar = (/** @type {Row} */ call) => {
    const tone = ui.toneOf(call.progress);
    const ran = hasAttempts(call) && call.started_ms !== null && tone !== "waiting";
    return svg(
      "svg",
      { class: "lane", "aria-hidden": "true" },
      span(`wait ${ran ? "neutral" : tone}`, call.called_ms, ran ? call.started_ms : endOf(call), ran ? 4 : 8),
      ran && span(tone, call.started_ms, endOf(call), 14),
      call.failures.map((/** @type {number} */ time) =>
        svg("circle", { class: "bad", cx: `${x(time)}%`, cy: 17, r: 4 }),
      ),
    );
  };
  return {
    axis: svg("svg", { class: "lane", "aria-hidden": "true" }, grid, labels),
    bar,
    endOf,
  };
}

/** @param {Row} call */
function callName(call) {
  const tone = ui.toneOf(call.progress);
  return [
    h("span", { class: `state ${tone}`, role: "img", "aria-label": call.progress, title: call.progress }, icon(tone)),
    " ",
    purposeChip(call.purpose),
    !hasAttempts(call) && call.kind !== call.process && ui.muted(`${call.kind} `),
    ui.clip(call.process),
    call.reused_from && h("span", { class: "chip" }, "reused"),
    call.attempts > 1 && h("span", { class: "chip waiting" }, `${call.attempts} attempts`),
  ];
}

/** Why a call waits, or else its arguments. @param {Row} call */
function callNote(call) {
  const { kind, state, args, due_ms, reason } = call;
  if (state === "backoff") return h("span", { class: "state waiting" }, `next attempt ${relative(due_ms)}`);
  if (awaitsStart(call) && reason) return h("span", { class: "state waiting", title: reason }, reason);
  if (kind === "sleep")
    return ui.muted(state === "running" ? `ends ${relative(due_ms)}` : /^\d+$/.test(args) && duration(Number(args)));
  return argumentValues(args);
}

/** @param {string} args JSON. */
export function argumentValues(args) {
  if (args === "null") return null;
  // The names of parameters are the same in every call of a process, so only the values tell calls apart.
  const values = tokenize(withFileNames(args).slice(0, 200)).filter(
    ({ kind }, i, all) => kind !== "mark" && kind !== "space" && all[i + 1]?.text !== ":",
  );
  return h("code", { class: "muted", title: args }, values.map(({ text }) => text).join(" "));
}

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function render(view, { instance, groups, calls }) {
  const all = sum(groups, (group) => group.count);
  const totalOf = (/** @type {string} */ state) => groups.find(({ progress }) => progress === state)?.count ?? 0;
  const states = STATES.filter((s) => totalOf(s) > 0 || s === view.get("state"));
  const choices = states.map((s) => /** @type {[string, string, number]} */ ([s, capitalize(s), totalOf(s)]));
  const filters = h(
    "div",
    { class: "toolbar" },
    ui.choiceLinks(view, "segments", "state", [["", "All", all], ...choices], ["page"]),
    view.get("process") &&
      ui.linkButton(`Only ${shorten(view.get("process"), 32)}`, "close", view.link({ process: null, page: null })),
    numberedPager(view, PAGE_SIZE, view.get("state") ? totalOf(view.get("state")) : all),
  );
  if (calls.length === 0)
    return [
      filters,
      ui.card(
        null,
        ui.empty(
          "workflow",
          all > 0
            ? `None of the ${count(all)} calls is in this selection`
            : view.get("search")
              ? "No call matches this text"
              : "No calls",
        ),
      ),
    ];
  const { axis, bar, endOf } = timeScale(instance, calls);
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Call", callName],
    ["Details", callNote, "note optional"],
    [[ui.unseen("Time axis"), axis], bar, "bars"],
    ["Node", ({ node }) => ui.muted(ui.clip(node ?? "")), "optional"],
    ["Time", (call) => elapsed(call.called_ms, endOf(call)), "number"],
  ];
  const rows = table(calls, columns, {
    key: ({ ref }) => ref,
    address: ({ ref }) => view.link({ call: ref }),
    selected: ({ ref }) => ref === view.number("call"),
  });
  return [filters, h("section", { class: "card timeline" }, rows)];
}

/** @param {View} view @param {number} id @param {() => Promise<Row>} loadInstance */
export const timeline = (view, id, loadInstance) => [
  h("div", { class: "toolbar" }, ui.searchBox(view, "search", "Filter steps", ["page"])),
  live(
    view,
    () => load(view, id, loadInstance),
    (data) => render(view, data),
    ({ instance }) => (instance.finished_ms === null ? 1000 : 30_000),
  ),
];
