// Counts the instances that match the filter of the list, groups their failures, and applies one action to all of them.
import { consistency, get, messageOf, newKey, post } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { capitalize, count, errorSummary, plural } from "../lib/format.js";
import { field, form, openDialog, toast } from "../components/dialog.js";
import { checkJson, jsonField } from "../components/fields.js";
import { live } from "../components/live.js";
import * as ui from "../components/widgets.js";
import {
  CANCEL_TEXT,
  DELETE_TEXT,
  FORK_TEXT,
  PAUSE_TEXT,
  RETRY_TEXT,
  checkReceipt,
  forkFields,
} from "./instance_actions.js";
import { MOVE_TEXT } from "./instance_build.js";
import { filterOf } from "./instance_filter.js";

/** @typedef {import("../lib/api.js").Query} Query */
/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */
/** @typedef {{element: import("../lib/dom.js").Content, read: () => string}} Options `read` gives the request's body. */
/** @typedef {{name: string, done: string, text: string, options?: () => Options}} Action */

const GROUPS_SHOWN = 5;
const PROBLEMS_SHOWN = 10;
const COUNT_INTERVAL_MS = 5000;
const VERDICT_WAIT_MS = 5000;

/** @returns {Options} */
function signalFields() {
  const name = h("input", { required: true, autocomplete: "off" });
  const key = h("input", { autocomplete: "off" });
  const value = jsonField({ label: "Value" });
  const read = () => {
    const keyJson = key.value.trim() ? checkJson(key.value.trim(), "the key") : "null";
    return `{"name":${JSON.stringify(name.value)},"key":${keyJson},"value":${value.read() ?? "null"},"ask_functions":true}`;
  };
  const valueField = h("div", { class: "field" }, h("span", {}, "Value"), value.element);
  return {
    element: [field("Name", name), valueField, field("Key", key, "JSON. Only for a wait that has a key.")],
    read,
  };
}

/** @type {Action[]} */
const ACTIONS = [
  { name: "retry", done: "Retried", text: `${RETRY_TEXT} It applies to those that have failed.` },
  {
    name: "fork",
    done: "Forked",
    text: `${FORK_TEXT} It applies to those that have no fork yet, and have failed unless the filter has another state.`,
    options: () => forkFields(),
  },
  { name: "pause", done: "Paused", text: PAUSE_TEXT },
  { name: "resume", done: "Resumed", text: "Steps start again." },
  { name: "signal", done: "Signalled", text: "Each unfinished workflow gets the signal once.", options: signalFields },
  { name: "move", done: "Asked to move", text: `${MOVE_TEXT} It applies to unfinished workflows on old builds.` },
  { name: "cancel", done: "Cancelled", text: CANCEL_TEXT },
  { name: "terminate", done: "Terminated", text: "The workflows end immediately, without running undo steps." },
  { name: "delete", done: "Deleted", text: DELETE_TEXT },
];

/** One action on all that match. After an error, `advance` continues where it was. */
class Run {
  done = 0;
  skipped = 0;
  /** @type {string[]} */
  refusals = [];
  /** @type {string[]} */
  warnings = [];
  finished = false;
  /** @type {string | null} */
  #after;
  #key = newKey();

  /** @param {Action} action @param {Query} filter @param {string} body @param {string} cursor Of the count. */
  constructor(action, filter, body, cursor) {
    this.#after = cursor;
    this.action = action;
    this.filter = filter;
    this.body = body;
  }

  get handled() {
    return this.done + this.skipped + this.refusals.length;
  }

  async advance() {
    const page = await post(`bulk/${this.action.name}`, this.body, { ...this.filter, after: this.#after }, this.#key);
    // A function gets a signal as a request, so that its worker can refuse the value.
    const until = performance.now() + VERDICT_WAIT_MS;
    const done = [];
    const refused = [...page.refused];
    for (const one of page.done) {
      const wait = `${Math.max(0, Math.round(until - performance.now()))}ms`;
      const request = one.request && (await get(`requests/${one.request}`, { wait }));
      try {
        done.push({ ...one, ...(request && checkReceipt(request)) });
      } catch (error) {
        refused.push({ id: one.id, error: messageOf(error) });
      }
    }
    this.done += done.length;
    this.skipped += page.skipped.length;
    for (const { id, error } of refused) this.refusals.push(`#${id}: ${error}`);
    for (const { id, warning } of done) if (warning) this.warnings.push(`#${id}: ${warning}`);
    this.#after = page.next;
    this.finished = page.next === null;
  }
}

/** @param {string[]} lines */
const firstOf = (lines) =>
  [
    ...lines.slice(0, PROBLEMS_SHOWN),
    ...(lines.length > PROBLEMS_SHOWN ? [`and ${count(lines.length - PROBLEMS_SHOWN)} more`] : []),
  ].join("\n");

/** @param {Run} run @param {number} total */
function progress(run, total) {
  const text = `${run.action.done} ${count(run.done)} of ${plural(total, "workflow")}`;
  /** @type {[ui.Tone, number][]} */
  const parts = [
    ["good", run.done],
    ["neutral", run.skipped],
    ["bad", run.refusals.length],
  ];
  const skipped = run.skipped > 0 && `; ${count(run.skipped)} no longer needed it`;
  return [
    h(
      "span",
      { class: "progress", role: "status" },
      ui.meter(parts, Math.max(total, run.handled), text),
      text,
      skipped,
    ),
    run.refusals.length > 0 && ui.notice("bad", `${count(run.refusals.length)} refused`, firstOf(run.refusals)),
    run.warnings.length > 0 && ui.notice("waiting", plural(run.warnings.length, "warning"), firstOf(run.warnings)),
  ];
}

/**
 * Closing the dialog stops the action after its current page.
 * @param {View} view @param {Action} action @param {Query} filter @param {Row} counted @param {() => void} close
 */
function actionForm(view, action, filter, { count: total, cursor }, close) {
  const options = action.options?.();
  const status = h("div", { class: "stack" });
  /** @type {Run | undefined} */
  let run;
  const submit = async () => {
    const body = options?.read() ?? "{}";
    if (!run || run.body !== body || (run.finished && run.refusals.length > 0))
      run = new Run(action, filter, body, cursor);
    while (!run.finished && status.isConnected) {
      replace(status, progress(run, total));
      await run.advance();
      view.refresh();
    }
    replace(status, progress(run, total));
    if (run.refusals.length > 0 || (run.warnings.length > 0 && status.isConnected)) return;
    close();
    toast(`${action.done} ${plural(run.done, "workflow")}${run.finished ? "" : ", and stopped"}`);
  };
  return form({
    body: [options?.element ?? null, status].flat(),
    label: `${capitalize(action.name)} ${plural(total, "workflow")}`,
    danger: ["cancel", "terminate", "delete"].includes(action.name),
    submit,
    others: ui.button("Close", null, close),
  });
}

/** @param {View} view */
function bulkDialog(view) {
  const filter = filterOf(view);
  const choices = ACTIONS.map(({ name }) => h("option", { value: name }, capitalize(name)));
  const select = h("select", { "aria-label": "Action" }, choices);
  const slot = h("div", { class: "stack" });
  if (filter.state === "paused") select.value = "resume";
  else if (filter.build && filter.state !== "failed") select.value = "move";
  else if (filter.state === "running" || filter.phase || filter.waiting) select.value = "pause";
  else if (filter.state && filter.state !== "failed") select.value = "fork";
  openDialog("Act on all that match", (close) => {
    view.signal.addEventListener("abort", close);
    const choose = async () => {
      const action = ACTIONS[select.selectedIndex];
      const nothing = (/** @type {string} */ reason) => [
        ui.notice("waiting", capitalize(reason)),
        h("div", { class: "actions end" }, ui.button("Close", null, close)),
      ];
      replace(slot, ui.muted("Counting…"));
      const content = await get("instance-counts", { ...filter, action: action.name }).then(
        (counted) =>
          counted.count > 0
            ? [actionForm(view, action, filter, counted, close)]
            : nothing("No matching workflow needs this"),
        (error) => nothing(messageOf(error)),
      );
      if (action === ACTIONS[select.selectedIndex]) replace(slot, h("p", {}, action.text), content);
    };
    select.onchange = choose;
    choose();
    // The list also shows the instance that has this number, but the filter selects only by key.
    const number = /^#?(\d+)$/.exec(view.get("key").trim())?.[1];
    const caution = `This acts on the workflows whose key contains “${view.get("key")}”, not on workflow #${number}.`;
    return [number !== undefined && ui.notice("waiting", caution), field("Action", select), slot];
  });
}

/** @param {View} view @param {Row} errors */
function errorGroups(view, { count: total, groups }) {
  const shown = groups.slice(0, view.get("groups") === "all" ? undefined : GROUPS_SHOWN);
  const state = view.get("state") || "failed";
  const rows = shown.map((/** @type {Row} */ { value, count: size }) =>
    h(
      value ? "a" : "div", // No filter selects an empty message.
      {
        class: "error-group",
        href: value ? view.link({ state, error_group: value, after: null, groups: null }) : null,
        "data-key": value,
      },
      h("strong", {}, count(size)),
      h("code", { title: value }, errorSummary(value || "No message", 200)),
    ),
  );
  const more = shown.length < groups.length && ui.link(view.link({ groups: "all" }), "Show more");
  return total > 0 && ui.card("Failures by error", h("div", { class: "error-groups" }, rows), more);
}

/** Counts may read every instance, so they are loaded apart from the list, and less often. @param {View} view */
export function matches(view) {
  const load = async () => {
    const filter = { ...filterOf(view), ...consistency() };
    const failing = ["", "failed", "stuck"].includes(view.get("state"));
    return Promise.all([
      get("instance-counts", { ...filter, by: "state" }),
      failing ? get("instance-counts", { ...filter, state: view.get("state") || "failed", by: "error" }) : undefined,
    ]);
  };
  // The list shows what is wrong with a filter.
  const quietly = () => load().catch(() => undefined);
  const render = (/** @type {Row[] | undefined} */ [states, errors] = []) =>
    states?.count > 0 && [
      h(
        "div",
        { class: "toolbar matches" },
        h("strong", {}, plural(states.count, "workflow")),
        ui.muted(states.groups.map((/** @type {Row} */ group) => `${count(group.count)} ${group.value}`).join(", ")),
        ui.changeButton("Act on all that match", null, () => bulkDialog(view), "small"),
      ),
      errors && errorGroups(view, errors),
    ];
  return live(view, quietly, render, COUNT_INTERVAL_MS);
}
