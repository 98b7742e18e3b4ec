// One workflow instance: its state, values and actions, and tabs for the timeline, graph, logs and history.
import { cachedRow, path, post, sql, sqlRow } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, elapsed, plural, shorten, sum, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { codeBlock } from "../components/code.js";
import { confirmAction, field, perform } from "../components/dialog.js";
import { checkJson, textArea } from "../components/fields.js";
import { addressed, dependent, live } from "../components/live.js";
import { stepLogs } from "../components/logs.js";
import { numberedPager, pageOffset, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { callPanel } from "./instance_call.js";
import { instanceGraph } from "./instance_graph.js";
import { STATE_GROUP, timeline } from "./instance_timeline.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const EVENTS_PER_PAGE = 100;
/** Values up to this length are wrapped instead of indented, to leave room for the timeline. */
const SUMMARY_WIDTH = 240;

/** A column that is null on a server with an older schema. @param {string} name */
const newerColumn = (name) =>
  `(SELECT (SELECT ${name} FROM pi_instance WHERE id = ?1) FROM (SELECT NULL AS ${name})) AS ${name}`;

/** @param {string} id @param {ReturnType<typeof cachedRow>} values */
async function load(id, values) {
  const missing = `There is no workflow instance ${id}. Finished instances are deleted after the retention period.`;
  const [instance, calls, signals] = await Promise.all([
    sqlRow(
      missing,
      `SELECT id, key, process, version, state, error, started_ms, finished_ms, priority,
        ${["queue", "phase", "due_ms"].map(newerColumn)} FROM pi_instance WHERE id = ?1`,
      id,
    ),
    sql(
      `SELECT ${STATE_GROUP} AS state, count(*) AS total, max(ref) AS ref FROM pi_call WHERE instance = ?1 GROUP BY 1`,
      id,
    ),
    sql(
      `SELECT DISTINCT process AS name, args AS key FROM pi_call
        WHERE instance = ?1 AND kind = 'signal' AND state = 'running' LIMIT 5`,
      id,
    ),
  ]);
  return { instance: Object.assign(instance, await values(instance.finished_ms)), calls, signals };
}

/** @param {View} view @param {number} id @param {Row} [awaited] A signal that the instance waits for. */
function signalDialog(view, id, awaited) {
  const name = h("input", { required: true, value: awaited?.name, autocomplete: "off" });
  const key = h("input", { value: awaited?.key === "null" ? "" : awaited?.key, autocomplete: "off" });
  const value = textArea("Value", "", 'JSON, such as "approved", 42 or {"ok": true}');
  value.autofocus = Boolean(awaited);
  const json = (/** @type {string} */ text, /** @type {string} */ label) =>
    text.trim() && checkJson(text.trim(), label);
  confirmAction(view, {
    title: "Send a signal",
    body: [field("Name", name), field("Value", value), field("Key", key, "JSON. Only for a wait that has a key.")],
    label: "Send signal",
    success: "Signal sent",
    action: () =>
      post(path`instances/${id}/signals/${name.value}`, json(value.value, "the signal"), {
        key: json(key.value, "the key"),
      }),
  });
}

/** @param {View} view @param {number} id */
function cancelDialog(view, id) {
  const skipUndo = h("input", { type: "checkbox" });
  confirmAction(view, {
    title: `Cancel workflow #${id}?`,
    body: [
      h("p", {}, "Running steps are stopped, and the undo steps of completed ones are run."),
      h("label", { class: "check" }, skipUndo, "Terminate immediately, without running undo steps"),
    ],
    label: "Cancel workflow",
    danger: true,
    success: "Cancelling the workflow",
    action: () => post(`instances/${id}/${skipUndo.checked ? "terminate" : "cancel"}`),
  });
}

/** @param {View} view @param {number} id */
function retryDialog(view, id) {
  const same = h("input", { type: "checkbox" });
  confirmAction(view, {
    title: `Retry workflow #${id}?`,
    body: [
      h(
        "p",
        {},
        "It continues where it failed, with the newest versions of its processes. Completed steps are not run again.",
      ),
      h("label", { class: "check" }, same, "Keep the versions that it started with"),
    ],
    label: "Retry workflow",
    success: "Workflow retried",
    action: () => post(`instances/${id}/retry`, JSON.stringify({ same_versions: same.checked })),
  });
}

/** @param {View} view @param {Row} instance @param {Row[]} signals */
function actions(view, { id, process, state, finished_ms }, signals) {
  /** @param {string} verb @param {string} success */
  const control = (verb, success) => () =>
    perform(() => post(`instances/${id}/${verb}`), success).then(() => view.refresh());
  if (finished_ms !== null)
    return [
      ui.linkButton("Run again", "play", href(["start", process], { from: id })),
      state === "failed" && ui.button("Retry", "retry", () => retryDialog(view, id), "primary"),
    ];
  return [
    ui.button("Signal", "send", () => signalDialog(view, id, signals[0])),
    state === "paused"
      ? ui.button("Resume", "play", control("resume", "Workflow resumed"), "primary")
      : ui.button("Pause", "pause", control("pause", "Workflow paused")),
    ui.button("Cancel", "stop", () => cancelDialog(view, id), "danger"),
  ];
}

/** @param {Row[]} calls The number of calls in each state. */
function progress(calls) {
  const total = sum(calls, (row) => row.total);
  /** @type {ui.Tone[]} */
  const tones = ["good", "bad", "neutral", "active", "waiting"];
  const parts = tones.map(
    (tone) =>
      /** @type {[ui.Tone, number]} */ ([tone, sum(calls, (row) => (ui.toneOf(row.state) === tone ? row.total : 0))]),
  );
  const label = calls.map((row) => `${count(row.total)} ${row.state}`).join(", ");
  return h(
    "span",
    { class: "progress", title: label },
    ui.meter(parts, total, label),
    `${count(parts[0][1])} of ${plural(total, "call")}`,
  );
}

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function summary(view, { instance, calls, signals }) {
  const { id, key, process, version, state, args, result, error, started_ms, finished_ms, priority } = instance;
  const failed = calls.find((row) => row.state === "failed");
  const showFailed = failed && ui.linkButton("Show the failed call", null, view.link({ call: failed.ref }), "small");
  const parent = /** @type {[string, string]} */ (["Workflows", href(["workflows"])]);
  return [
    ui.pageHeader(`${process} #${id}`, { parent, beside: ui.badge(state), actions: actions(view, instance, signals) }),
    ui.facts([
      ["Definition", ui.link(href(["definitions", process], { version }), `${process}@${version}`)],
      ["Key", key !== null && h("code", {}, key)],
      ["Phase", instance.phase !== null && ui.badge(instance.phase)],
      ["Queue", instance.queue !== null && h("code", {}, instance.queue)],
      ["Delayed until", instance.due_ms !== null && timestamp(instance.due_ms).slice(0, 19)],
      ["Priority", priority ? priority : null],
      ["Started", timestamp(started_ms).slice(0, 19)],
      ["Duration", elapsed(started_ms, finished_ms)],
      ["Progress", progress(calls)],
    ]),
    error &&
      state !== "cancelled" &&
      ui.notice(
        "bad",
        state === "stuck" ? "The workflow is stuck" : "The workflow failed",
        h("code", {}, shorten(error, 2000)),
        showFailed,
      ),
    signals.map((signal) =>
      ui.notice(
        "waiting",
        [
          "Waiting for the signal ",
          h("code", {}, signal.name),
          signal.key && signal.key !== "null" && ` with key ${shorten(signal.key, 80)}`,
        ],
        null,
        ui.button("Send it", "send", () => signalDialog(view, id, signal), "small"),
      ),
    ),
    h(
      "div",
      { class: "columns values", "data-key": "values" },
      args !== null && ui.card("Arguments", codeBlock(args, "json", SUMMARY_WIDTH)),
      result !== null && ui.card("Result", codeBlock(result, "json", SUMMARY_WIDTH)),
    ),
  ];
}

/** @param {View} view @param {string} id */
function history(view, id) {
  const loadPage = () =>
    Promise.all([
      sql(
        `SELECT h.*, c.process FROM (SELECT seq, time_ms, kind, ref, substr(detail, 1, 300) AS detail FROM pi_history
          WHERE instance = ?1 ORDER BY seq LIMIT ${EVENTS_PER_PAGE} OFFSET ?2) AS h
          LEFT JOIN pi_call AS c ON c.instance = ?1 AND c.ref = h.ref ORDER BY seq`,
        id,
        pageOffset(view, EVENTS_PER_PAGE),
      ),
      sql("SELECT count(*) AS total FROM pi_history WHERE instance = ?1", id),
    ]);
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Time", ({ time_ms }) => h("code", {}, timestamp(time_ms))],
    ["Event", ({ kind }) => ui.badge(kind)],
    ["Call", ({ ref, process }) => ref !== null && ui.link(view.link({ call: ref }), process, ui.muted(` ${ref}`))],
    [
      "Detail",
      ({ detail }) => detail !== "{}" && h("code", { class: "muted", title: detail }, detail),
      "fill optional",
    ],
  ];
  return live(view, loadPage, ([events, [{ total }]]) => [
    ui.card(null, table(events, columns, { key: ({ seq }) => seq })),
    numberedPager(view, EVENTS_PER_PAGE, total),
  ]);
}

/** @param {View} view @param {string} id */
function tab(view, id) {
  switch (view.get("tab")) {
    case "graph":
      return instanceGraph(view, id);
    case "logs":
      return stepLogs(view, id, null);
    case "history":
      return history(view, id);
    default:
      return timeline(view, id);
  }
}

/** @param {View} view @param {string} id */
export function instancePage(view, id) {
  /** @type {[string, string][]} */
  const tabs = [
    ["", "Timeline"],
    ["graph", "Graph"],
    ["logs", "Logs"],
    ["history", "History"],
  ];
  const values = cachedRow("SELECT args, result FROM pi_instance WHERE id = ?1", id);
  let lastState = "";
  const render = (/** @type {Awaited<ReturnType<typeof load>>} */ data) => {
    // The other parts poll slowly once the instance has finished, and must notice a retry.
    if (lastState !== "" && lastState !== data.instance.state) view.refresh();
    lastState = data.instance.state;
    return summary(view, data);
  };
  return [
    h(
      "div",
      { class: "lead" },
      live(
        view,
        () => load(id, values),
        render,
        ({ instance }) => (instance.finished_ms === null ? 1000 : 3000),
      ),
    ),
    addressed(view, () => ui.choiceLinks(view, "tabs", "tab", tabs, ["page", "process", "state"])),
    dependent(view, ["tab"], (child) => tab(child, id)),
    dependent(view, ["call"], (child) => child.number("call") > 0 && callPanel(child, id, child.number("call"))),
  ];
}
