// One workflow instance: its state and values, and tabs for the timeline, graph or children, logs and history.
import { cached, getPage, getRow, path, seesValues } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { isFunction } from "../lib/flow.js";
import { capitalize, count, elapsed, plural, shorten, sum, timestamp, withoutColors } from "../lib/format.js";
import { href } from "../lib/view.js";
import { codeBlock, jsonCell } from "../components/code.js";
import { addressed, dependent, live, once } from "../components/live.js";
import { stepLogs } from "../components/logs.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { loadDefinition } from "./definitions.js";
import { instanceEvents } from "./events.js";
import { actions, control, explain, signalDialog } from "./instance_actions.js";
import { attention, loadAttention } from "./instance_attention.js";
import {
  addBuilds,
  buildFacts,
  buildNotices,
  isBuildAtFault,
  loadInstances,
  loadMoves,
  moveButton,
} from "./instance_build.js";
import { callPanel } from "./instance_call.js";
import { downloadCommand, resultFiles } from "./instance_files.js";
import { labelChips } from "./instance_filter.js";
import { instanceGraph } from "./instance_graph.js";
import { links } from "./instance_links.js";
import { requests } from "./instance_requests.js";
import { streams } from "./instance_streams.js";
import { timeline } from "./instance_timeline.js";
import { instanceUsage } from "./instance_usage.js";
import { instancesTable } from "./instances.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

/** Values up to this length are wrapped instead of indented, to leave room for the timeline. */
const SUMMARY_WIDTH = 240;
const SIGNALS_SHOWN = 10;
const FORKS_SHOWN = 3;
/** The reasons for which a workflow function is offered to the workers again after a delay. */
const BLOCKED = ["mismatch", "error", "stalled", "invalid", "lost"];

/** @param {string | number} id An id, or "key:KEY". @param {boolean} brief */
export const loadInstance = (id, brief) =>
  getRow(
    `There is no workflow instance ${id}. Finished instances are deleted after the retention period.`,
    path`instances/${id}`,
    { brief },
    ["args", "result"],
  );

/** @param {Row} instance In its brief form. @param {(stamp: unknown) => Promise<Row>} values */
async function load(instance, values) {
  const { id } = instance;
  const unfinished = instance.finished_ms === null;
  const mayLackValues = instance.args === "null" || (instance.state === "completed" && instance.result === "null");
  const [{ args, result }, calls, waits, signals, explanation, forks, moves] = await Promise.all([
    // A function that restarts itself gets new arguments.
    mayLackValues ? values(`${instance.finished_ms} ${instance.args}`) : instance,
    getPage(`instances/${id}/progress`),
    unfinished && seesValues()
      ? getPage(`instances/${id}/calls`, { kind: "signal", progress: "waiting", limit: 5 }, ["args"])
      : null,
    seesValues()
      ? getPage(`instances/${id}/signals`, { limit: SIGNALS_SHOWN }, ["key", "value"])
      : { items: [], next: null },
    instance.state === "failed" || unfinished ? explain(id) : null,
    getPage("instances", { forked_from: id, brief: true, limit: FORKS_SHOWN }),
    loadMoves(instance),
    addBuilds([instance]),
  ]);
  Object.assign(instance, { args, result });
  // A wait for several names has no name of its own, and lists them in `args`.
  const named = (/** @type {Row} */ call) =>
    call.process
      ? call
      : JSON.parse(call.args).map((/** @type {string} */ process) => ({ ...call, process, args: "null" }));
  const distinct = new Map(waits?.items.flatMap(named).map((call) => [`${call.process} ${call.args}`, call]));
  const troubles = await loadAttention(id, calls.items);
  return { instance, troubles, calls: calls.items, waits: [...distinct.values()], signals, explanation, forks, moves };
}

/** @param {Row[]} calls The number of calls in each state. */
function progress(calls) {
  const total = sum(calls, (row) => row.count);
  /** @type {ui.Tone[]} */
  const tones = ["good", "bad", "neutral", "active", "waiting"];
  const parts = tones.map(
    (tone) =>
      /** @type {[ui.Tone, number]} */ ([
        tone,
        sum(calls, (row) => (ui.toneOf(row.progress) === tone ? row.count : 0)),
      ]),
  );
  const label = calls.map((row) => `${count(row.count)} ${row.progress}`).join(", ") || "No calls";
  return h(
    "span",
    { class: "progress", title: label },
    ui.meter(parts, total, label),
    `${count(parts[0][1])} of ${plural(total, "call")}`,
  );
}

/** The error of a workflow function continues with its traceback. @param {View} view @param {Awaited<ReturnType<typeof load>>} data @param {boolean} inCode */
function failure(view, { instance: { state, error }, calls, explanation }, inCode) {
  if (error === "deadline exceeded") return [ui.notice("bad", "The workflow was cancelled at its deadline")];
  if (!error || state === "cancelled") return [];
  const [message, ...traceback] = inCode ? withoutColors(error).split("\n") : [withoutColors(error)];
  const failed = calls.find((row) => row.progress === "failed");
  return [
    ui.notice(
      "bad",
      state === "stuck" ? "The workflow is stuck" : "The workflow failed",
      [h("code", {}, message), explanation?.no_retry && `\n${capitalize(explanation.no_retry)}`],
      failed && ui.linkButton("Show the failed call", null, view.link({ call: failed.last_ref }), "small"),
    ),
    traceback.length > 0 &&
      h(
        "div",
        { class: "values traceback", "data-key": "traceback" },
        ui.card("Traceback", codeBlock(traceback.join("\n"), "text")),
      ),
  ];
}

/** Why the instance as a whole makes no progress. @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function obstacle(view, { instance, explanation }) {
  const { id, phase, queue, due_ms } = instance;
  if (phase === "delayed") return ui.notice("waiting", `Delayed until ${timestamp(due_ms).slice(0, 19)}`);
  if (phase === "queued" && !seesValues()) return ui.notice("waiting", "Waiting for its turn");
  if (phase === "queued" && queue === null)
    return ui.notice("waiting", "Waiting for the previous workflow with its key, or for another run of its schedule");
  if (phase === "queued")
    return ui.notice(
      "waiting",
      "Waiting for its turn in the queue",
      queue.startsWith(`${instance.process}[`) ? "The workflow declares a limit on its concurrency or rate." : null,
      ui.linkButton("Show the queue", null, href(["workflows"], { queue }), "small"),
    );
  const own = explanation?.reasons.get(0);
  if (!own || own.reason === "dispatching") return null;
  if (!BLOCKED.includes(own.reason)) return !isBuildAtFault(instance) && ui.notice("waiting", capitalize(own.message));
  const again = ui.changeButton(
    "Try now",
    "retry",
    control(view, id, "retry", "Offered to the workers again"),
    "small",
  );
  return ui.notice("bad", "The function cannot continue", h("code", {}, own.message), again);
}

/** @param {View} view @param {Row} instance @param {Row} call */
const awaitedSignal = (view, instance, call) =>
  ui.notice(
    "waiting",
    [
      "Waiting for the signal ",
      h("code", {}, call.process),
      call.args !== "null" && ` with key ${shorten(call.args, 80)}`,
    ],
    null,
    ui.changeButton("Send it", "send", () => signalDialog(view, instance, call), "small"),
  );

/** @param {{items: Row[], next: unknown}} signals */
const unconsumedSignals = ({ items, next }) =>
  items.length > 0 &&
  ui.card(
    "Signals that no wait has consumed",
    table(items, [
      ["Name", ({ name }) => ui.clip(name)],
      ["Key", ({ key }) => (key === "null" ? ui.muted("–") : h("code", {}, ui.clip(key)))],
      ["Value", ({ value }) => jsonCell(value), "fill"],
    ]),
    next !== null && ui.muted(`The oldest ${SIGNALS_SHOWN}`),
  );

/** @param {number} id @param {{items: Row[], next: unknown}} forks */
const forkLinks = (id, forks) =>
  forks.items.length > 0 &&
  h(
    "span",
    { class: "names" },
    forks.items.map((fork) => ui.link(href(["workflows", fork.id]), `#${fork.id}`)),
    forks.next !== null && ui.link(href(["workflows"], { forked_from: id }), "All"),
  );

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data @param {boolean} inCode */
function summary(view, data, inCode) {
  const { instance, calls, waits, signals, explanation, forks, moves } = data;
  const reasons = [...(explanation?.reasons.values() ?? [])];
  const { labels, deadline_ms, forked_from, keep_id } = instance;
  const { "clusterd/event": event, "clusterd/failure-of": failed } = labels;
  const { id, key, process, version, state, phase, queue, parent, args, result, started_ms, finished_ms } = instance;
  const hasFiles = state === "completed" && result.includes('"sha256"');
  return [
    ui.pageHeader(`${process} #${id}`, {
      parent: ["Workflows", href(["workflows"])],
      beside: [ui.badge(state), phase !== null && ui.badge(phase), instance.stranded && ui.badge("stranded")],
      actions: [moveButton(view, instance), actions(view, instance, waits[0], explanation?.retriable)],
    }),
    ui.facts([
      ["Definition", ui.link(href(["definitions", process], { version }), `${process}@${version}`)],
      ...buildFacts(instance, moves),
      ["Key", key !== null && h("code", {}, key)],
      ["Parent", parent !== null && ui.link(href(["workflows", parent], { tab: "children" }), `#${parent}`)],
      ["Started by the event", event !== undefined && h("code", {}, event)],
      ["Handles the failure of", failed !== undefined && ui.link(href(["workflows", failed]), `#${failed}`)],
      ["Queue", queue !== null && ui.link(href(["workflows"], { queue }), h("code", {}, queue))],
      ["Labels", Object.keys(labels).length > 0 && h("span", { class: "names" }, labelChips(labels))],
      ["Fork of", forked_from !== null && ui.link(href(["workflows", forked_from]), `#${forked_from}`)],
      ["Forks", forkLinks(id, forks)],
      ["Kept", keep_id === id ? "Yes" : keep_id > 0 && ui.link(href(["workflows", keep_id]), `With #${keep_id}`)],
      ["Priority", instance.priority || null],
      ["Started", timestamp(started_ms).slice(0, 19)],
      ["Deadline", deadline_ms !== null && timestamp(deadline_ms).slice(0, 19)],
      ["Duration", elapsed(started_ms, finished_ms)],
      ["Progress", progress(calls)],
    ]),
    failure(view, data, inCode),
    buildNotices(
      instance,
      reasons.find(({ reason }) => reason === "secret_missing"),
    ),
    obstacle(view, data),
    waits.map((call) => awaitedSignal(view, instance, call)),
    attention(view, data.troubles, explanation?.reasons),
    h(
      "div",
      { class: "columns values", "data-key": "values" },
      args !== "null" && ui.card("Arguments", codeBlock(args, "json", SUMMARY_WIDTH)),
      state === "completed" &&
        seesValues() &&
        ui.card(
          "Result",
          [codeBlock(result, "json", SUMMARY_WIDTH), hasFiles && downloadCommand(id)],
          hasFiles && ui.link(view.link({ tab: "files", page: null, search: null }), "All files"),
        ),
    ),
    unconsumedSignals(signals),
  ];
}

/** @param {View} view @param {number} id */
function published(view, id) {
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Name", ({ name }) => ui.clip(name)],
    ["Value", ({ value }) => jsonCell(value), "fill"],
    ["Updated", ({ time_ms }) => ui.time(time_ms), "number optional"],
  ];
  return live(
    view,
    () => getPage(`instances/${id}/published`, {}, ["value"]),
    ({ items, next }) =>
      items.length > 0 &&
      h(
        "div",
        { class: "published" },
        ui.card(
          "Published values",
          table(items, columns),
          next !== null && ui.muted(`The first ${count(items.length)}`),
        ),
      ),
  );
}

/** @param {View} view @param {number} id */
function history(view, id) {
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    [
      "Time",
      ({ time_ms }) =>
        h("code", {}, h("span", { class: "optional" }, timestamp(time_ms).slice(0, 11)), timestamp(time_ms).slice(11)),
    ],
    ["Event", ({ kind }) => ui.badge(kind)],
    [
      "Call",
      ({ ref, process }) =>
        ref !== null && ui.link(view.link({ call: ref }), ui.clip(process ?? ""), ui.muted(` ${ref}`)),
      "narrow",
    ],
    [
      "Detail",
      ({ detail }) => seesValues() && detail !== "{}" && (detail === "null" ? "Too long to show" : jsonCell(detail)),
      "fill optional",
    ],
  ];
  const orders = /** @type {[string, string][]} */ ([
    ["", "Oldest first"],
    ["newest", "Newest first"],
  ]);
  return live(
    view,
    () =>
      getPage(
        `instances/${id}/history`,
        { brief: true, reverse: view.get("order") === "newest", after: view.get("after") },
        ["detail"],
      ),
    ({ items, next }) => [
      h(
        "div",
        { class: "toolbar" },
        ui.choiceLinks(view, "segments", "order", orders, ["after"]),
        cursorPager(view, next),
      ),
      ui.card(null, table(items, columns, { key: ({ seq }) => seq })),
    ],
  );
}

/** @param {View} view @param {number} id */
const children = (view, id) =>
  live(
    view,
    () => loadInstances({ parent: id, after: view.get("after"), limit: 50 }),
    ({ items, next }) => [
      ui.card(null, items.length > 0 ? instancesTable(items) : ui.empty("workflow", "This instance has no children")),
      cursorPager(view, next),
    ],
  );

/** @param {View} view @param {Row} instance @param {Row} definition */
function content(view, instance, definition) {
  const { id } = instance;
  const inCode = isFunction(definition);
  // The parts that are built now begin with the row that has just been read.
  let isFresh = true;
  queueMicrotask(() => (isFresh = false));
  const latest = async () => (isFresh ? instance : loadInstance(id, true));
  /** @type {[name: string, label: string, build: (view: View) => import("../lib/dom.js").Content][]} */
  const allTabs = [
    ["", "Timeline", (child) => timeline(child, id, latest)],
    inCode || !seesValues()
      ? ["children", "Children", (child) => children(child, id)]
      : ["graph", "Graph", (child) => instanceGraph(child, id, definition)],
    ["logs", "Logs", (child) => stepLogs(child, id, null)],
    ["history", "History", (child) => history(child, id)],
    ["usage", "Usage", (child) => instanceUsage(child, id)],
    ["files", "Files", (child) => resultFiles(child, async () => (await loadInstance(id, false)).result)],
    ["requests", "Requests", (child) => requests(child, instance)],
    ["events", "Events", (child) => instanceEvents(child, id)],
    ["streams", "Streams", (child) => streams(child, id)],
    ["links", "Links", (child) => links(child, id)],
  ];
  const tabs = allTabs.filter(([name]) => seesValues() || ["", "children", "history", "usage"].includes(name));
  const choices = tabs.map(([name, label]) => /** @type {[string, string]} */ ([name, label]));
  const values = cached(() => loadInstance(id, false));
  let lastState = "";
  const render = (/** @type {Awaited<ReturnType<typeof load>>} */ data) => {
    // The other parts poll slowly once the instance has finished, and must notice a retry.
    if (lastState !== "" && lastState !== data.instance.state) view.refresh();
    lastState = data.instance.state;
    return summary(view, data, inCode);
  };
  return [
    h(
      "div",
      { class: "lead" },
      live(
        view,
        async () => load(await latest(), values),
        render,
        ({ instance }) => (instance.finished_ms === null ? 1000 : 3000),
      ),
    ),
    inCode && published(view, id),
    addressed(view, () =>
      ui.choiceLinks(view, "tabs", "tab", choices, ["page", "after", "order", "process", "state", "stream", "search"]),
    ),
    dependent(view, ["tab"], (child) => (tabs.find(([name]) => name === child.get("tab")) ?? tabs[0])[2](child)),
    dependent(view, ["call"], (child) => child.number("call") > 0 && callPanel(child, id, child.number("call"))),
  ];
}

/** @param {View} view @param {string} word An id, or else a key. */
export function instancePage(view, word) {
  const find = async () => {
    const instance = await loadInstance(/^(\d{1,15}$|key:)/.test(word) ? word : `key:${word}`, true);
    return [instance, await loadDefinition(instance.process, instance.version)];
  };
  return once(view, find, ([instance, definition]) => content(view, instance, definition));
}
