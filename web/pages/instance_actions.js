// The buttons and dialogs that change one instance.
import { get, getPage, hasLeader, path, post, remove, seesValues } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { isFunction, parseType } from "../lib/flow.js";
import { shorten } from "../lib/format.js";
import { href, navigate } from "../lib/view.js";
import { confirmAction, field, perform, toast } from "../components/dialog.js";
import { answerField, checkJson, jsonField, valueField } from "../components/fields.js";
import { loadGraph } from "../components/graph.js";
import * as ui from "../components/widgets.js";
import { loadDefinition } from "./definitions.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

export const CANCEL_TEXT =
  "Running steps are stopped, and the undo steps of completed ones are run. A failed workflow runs nothing more, and can no longer be retried.";
export const DELETE_TEXT =
  "The calls, history and signals are deleted too, and the key can be used again. This cannot be undone.";
export const RETRY_TEXT =
  "A retry continues at the failure, with the newest versions of the processes. Completed steps are not run again.";
export const FORK_TEXT = "A fork is a new workflow with the same arguments and labels. The old one stays as it is.";
export const PAUSE_TEXT = "Running steps finish, and no others start.";
const REPLY_WAIT = "5s";
const EXPLAIN_WAIT_MS = 2000;

/**
 * Why each open call waits, by `ref`, and whether a failed instance can be retried. Only the leader knows, so all of
 * this is missing while there is none.
 * @param {string | number} id @returns {Promise<{reasons: Map<number, Row>, retriable?: boolean, no_retry?: string}>}
 */
export async function explain(id) {
  const late = new Promise((resolve) => setTimeout(resolve, EXPLAIN_WAIT_MS));
  const response =
    hasLeader() && seesValues()
      ? await Promise.race([get(path`instances/${id}/waiting`).catch(() => {}), late])
      : undefined;
  return {
    reasons: new Map(response?.calls.map((/** @type {Row} */ call) => [call.ref, call])),
    retriable: response && response.no_retry === undefined,
    no_retry: response?.no_retry,
  };
}

/** The reply may come much later, and is then shown among the instance's requests. @param {Row} request */
function showReply({ state, value, error }) {
  if (state === "replied") toast(`The reply is ${shorten(value, 200)}`);
  else if (error) toast(`The request was ${state}: ${shorten(error.message, 200)}`, "bad");
  else toast("There is no reply yet. It will appear under Requests.", "waiting");
}

/** A refusal keeps the dialog open. @param {Row} request */
export function checkReceipt({ state, error }) {
  if (error && error.type !== "NoReply")
    throw new Error(`The workflow did not take this signal: ${shorten(error.message, 1000)}`);
  return {
    warning: state === "pending" && "the workflow has not taken it yet. Its verdict will appear under Requests.",
  };
}

/**
 * A function that refuses a value ends its wait, and begins an equal one. Returns the number of that next wait.
 * @param {number} id @param {Row} awaited @param {number} ref The wait that has refused. @returns {Promise<number>}
 */
async function nextWait(id, { process, args }, ref) {
  const { items } = await getPage(`instances/${id}/calls`, { kind: "signal", after: ref }, ["args"]);
  // A wait for several names lists them in `args`.
  const isEqual = (/** @type {Row} */ call) =>
    call.process ? call.process === process && call.args === args : JSON.parse(call.args).includes(process);
  return items.find(isEqual)?.ref ?? ref;
}

/**
 * The node checks a signal that has a declared type. That of a workflow function has none: only its worker can check
 * the value, and would drop a wrong one. So such a signal is sent as a request, which every wait for a signal also takes,
 * and which the worker refuses instead. Its name is typed in and its value is JSON, as for a very large workflow.
 * @param {View} view @param {Row} instance @param {Row} [awaited] A call that waits for a signal.
 * @param {boolean} [asRequest]
 */
export async function signalDialog(view, { id, process, version }, awaited, asRequest = false) {
  const ofFunction = isFunction(await loadDefinition(process, version)); // The page has loaded it.
  /** @type {import("../lib/dataflow.js").Signal[]} */
  const signals = (await loadGraph(process, version).catch(() => undefined))?.signals ?? [];
  const events = ofFunction && awaited && (await getPage(`instances/${id}/history`, { ref: awaited.ref }));
  const awaitedType = events ? events.items[0]?.detail?.value_type : undefined;
  if (view.signal.aborted || document.querySelector("dialog")) return;
  const options = signals.map(({ name }) => h("option", { value: name, selected: name === awaited?.process }, name));
  const name =
    signals.length > 0
      ? h("select", { "aria-label": "Name" }, options)
      : h("input", { required: true, value: awaited?.process, autocomplete: "off" });
  const key = h("input", { value: awaited?.args === "null" ? "" : awaited?.args, autocomplete: "off" });
  const slot = h("div", { class: "contents" });
  let [value, keyed] = [/** @type {import("../components/fields.js").Field} */ (jsonField({ label: "Value" })), true];
  let hasAnswers = false;
  const isBool = () =>
    signals.length > 0
      ? signals.some((one) => one.name === name.value && one.type === "Bool")
      : name.value === awaited?.process && awaitedType === "bool";
  const build = () => {
    const signal = signals.find((one) => one.name === name.value);
    const type = signal && parseType(signal.type);
    hasAnswers = isBool();
    value = hasAnswers ? answerField() : type ? valueField(type, "Value") : jsonField({ label: "Value" });
    keyed = signal?.keyed ?? true;
    replace(
      slot,
      h(
        "div",
        { class: "field" },
        h(
          "span",
          {},
          "Value",
          h(
            "span",
            { class: "type" },
            signal?.type ??
              (hasAnswers
                ? "bool"
                : name.value === awaited?.process && awaitedType
                  ? `${awaitedType}, as JSON`
                  : "JSON"),
          ),
        ),
        value.element,
      ),
      keyed && field("Key", key, "JSON. Only for a wait that has a key."),
    );
  };
  if (signals.length > 0) name.onchange = build;
  else name.oninput = () => hasAnswers !== isBool() && build();
  build();
  let [ref, hasRefused] = [awaited?.ref, false];
  const action = async () => {
    const keyJson = keyed && key.value.trim() ? checkJson(key.value.trim(), "the key") : null;
    const isAwaited = name.value === awaited?.process && (!keyed || key.value === key.defaultValue);
    const body = value.read() ?? "";
    if (awaited && hasRefused) [ref, hasRefused] = [await nextWait(id, awaited, ref), false];
    const query = { key: keyJson, ref: isAwaited ? ref : null };
    if (!asRequest && !ofFunction) return post(path`instances/${id}/signals/${name.value}`, body, query);
    const route = path`instances/${id}/requests/${name.value}`;
    const request = await post(route, body, { ...query, wait: REPLY_WAIT }, undefined, ["value"]);
    hasRefused = isAwaited && request.state === "refused";
    return asRequest ? showReply(request) : checkReceipt(request);
  };
  confirmAction(view, {
    title: asRequest ? "Send a request" : "Send a signal",
    body: [field("Name", name), slot],
    label: asRequest ? "Send request" : "Send signal",
    success: asRequest ? "Request sent" : "Signal sent",
    action,
  });
  if (awaited) /** @type {HTMLElement | null} */ (slot.querySelector("input, textarea, select"))?.focus();
}

/** @param {View} view @param {number} id @param {boolean} [hasFailed] */
function cancelDialog(view, id, hasFailed) {
  const skipUndo = h("input", { type: "checkbox" });
  confirmAction(view, {
    title: `Cancel workflow #${id}?`,
    body: [
      h("p", {}, CANCEL_TEXT),
      !hasFailed && h("label", { class: "check" }, skipUndo, "Terminate immediately, without running undo steps"),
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
    body: [h("p", {}, RETRY_TEXT), h("label", { class: "check" }, same, "Keep the versions that it started with")],
    label: "Retry workflow",
    success: "Workflow retried",
    action: () => post(`instances/${id}/retry`, JSON.stringify({ same_versions: same.checked })),
  });
}

/** The options of a fork. `read` gives the body of its request. @param {number} [ref] */
export function forkFields(ref) {
  const from = h("input", { type: "number", min: 1, step: 1, value: ref, placeholder: "From the beginning" });
  const force = h("input", { type: "checkbox" });
  return {
    element: [
      field("From the call", from, "The results before the call with this number are reused."),
      h("label", { class: "check" }, force, "Fork even if it reuses undone results or repeats work"),
    ],
    read: () => JSON.stringify({ from: from.value === "" ? undefined : Number(from.value), force: force.checked }),
  };
}

/** @param {View} view @param {number} id @param {number} [ref] */
export function forkDialog(view, id, ref) {
  const options = forkFields(ref);
  confirmAction(view, {
    title: `Fork workflow #${id}?`,
    body: [h("p", {}, FORK_TEXT), options.element],
    label: "Fork workflow",
    success: "Workflow forked",
    action: async () => {
      const fork = await post(`instances/${id}/fork`, options.read());
      navigate(href(["workflows", fork.id]));
      return fork;
    },
  });
}

/** @param {View} view @param {number} id */
function deleteDialog(view, id) {
  confirmAction(view, {
    title: `Delete workflow #${id}?`,
    body: h("p", {}, DELETE_TEXT),
    label: "Delete workflow",
    danger: true,
    success: "Workflow deleted",
    action: () => remove(`instances/${id}`).then(() => navigate(href(["workflows"]))),
  });
}

/** A click handler for a change that needs no confirmation. @param {View} view @param {number} id @param {string} verb @param {string} success */
export const control = (view, id, verb, success) => () =>
  perform(() => post(`instances/${id}/${verb}`), success).then(() => view.refresh());

/** @param {View} view @param {Row} instance @param {Row | undefined} awaited @param {boolean | undefined} retriable */
export function actions(view, instance, awaited, retriable) {
  const { id, process, state, finished_ms, keep_id } = instance;
  // An instance that is kept with an ancestor has no button, because only that ancestor can end the keeping.
  const keep =
    keep_id === id
      ? ui.changeButton(
          "Stop keeping",
          "backup",
          control(view, id, "unkeep", "Retention may delete the workflow again"),
        )
      : !keep_id &&
        ui.changeButton("Keep", "backup", control(view, id, "keep", "Retention will not delete the workflow"));
  if (finished_ms !== null)
    return [
      !keep_id && ui.changeButton("Delete", "trash", () => deleteDialog(view, id), "danger"),
      state === "failed" && ui.changeButton("Cancel", "stop", () => cancelDialog(view, id, true), "danger"),
      keep,
      ui.changeLink("Run again", href(["start", process], { from: id })),
      ui.changeButton(
        "Fork",
        "fork",
        () => forkDialog(view, id),
        retriable === false && state === "failed" ? "primary" : "",
      ),
      state === "failed" && retriable && ui.changeButton("Retry", "retry", () => retryDialog(view, id), "primary"),
    ];
  return [
    keep,
    ui.changeButton("Signal", "send", () => signalDialog(view, instance, awaited)),
    state === "paused"
      ? ui.changeButton("Resume", "play", control(view, id, "resume", "Workflow resumed"), "primary")
      : ui.changeButton("Pause", "pause", control(view, id, "pause", "Workflow paused")),
    ui.changeButton("Cancel", "stop", () => cancelDialog(view, id), "danger"),
  ];
}
