// Modal dialogs, forms that report their errors, and short confirmations of what happened.
import { messageOf, withKeys } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { capitalize } from "../lib/format.js";
import { icon } from "./icons.js";
import { button, notice } from "./widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

/** Holds the messages of `toast`. */
export const toasts = h("div", { class: "toasts", role: "status" });

/** @param {string} message @param {"good" | "bad" | "waiting" | "active"} tone */
const addToast = (message, tone) => toasts.appendChild(h("div", { class: `toast ${tone}` }, icon(tone), message));

/** @param {string} message @param {"good" | "bad" | "waiting"} [tone] */
export function toast(message, tone = "good") {
  const element = addToast(message, tone);
  setTimeout(() => element.remove(), tone === "good" ? 3000 : 8000);
}

/** Reports a success, and the `warning` of its result if there is one. @param {string} success @param {any} result */
function report(success, result) {
  toast(success);
  if (result?.warning) toast(capitalize(result.warning), "waiting");
}

/** Shows a message until the action ends. @param {string} message @param {() => Promise<unknown>} action */
export function during(message, action) {
  const element = addToast(message, "active");
  return action().finally(() => element.remove());
}

/**
 * Runs an action that needs no confirmation, and reports its outcome.
 * @param {() => Promise<unknown>} action @param {string} success @param {string} [meanwhile] Stays until the action ends.
 */
export async function perform(action, success, meanwhile) {
  await (meanwhile ? during(meanwhile, action) : action()).then(
    (result) => report(success, result),
    (error) => toast(capitalize(messageOf(error)), "bad"),
  );
}

/** The uploads in progress, by their file choosers. @type {WeakMap<Element, Promise<unknown>>} */
export const uploads = new WeakMap();

/** @param {HTMLElement} element */
const uploadsIn = (element) => [...element.querySelectorAll("input")].flatMap((input) => uploads.get(input) ?? []);

/** @param {string} label @param {HTMLElement} control @param {Content} [hint] */
export const field = (label, control, hint) =>
  h("div", { class: "field" }, h("label", {}, h("span", {}, label), control), hint && h("small", {}, hint));

/**
 * A form that submits once at a time, after its uploads have ended, and keeps its input if `submit` throws.
 * @param {{body: Content, label: string, submit: () => Promise<unknown>, danger?: boolean, others?: Content}} options
 */
export function form({ body, label, submit, danger, others }) {
  const problem = h("div", { class: "contents" });
  const confirm = h("button", { class: `button ${danger ? "destructive" : "primary"}` }, label);
  const element = h("form", { class: "form" }, body, problem, h("div", { class: "actions" }, others, confirm));
  const keys = new Map();
  element.onsubmit = async (event) => {
    event.preventDefault();
    if (confirm.ariaBusy === "true") return;
    confirm.ariaBusy = "true";
    replace(problem);
    try {
      while (uploadsIn(element).length > 0) await Promise.race(uploadsIn(element));
      if (element.isConnected) await withKeys(keys, submit);
    } catch (error) {
      replace(problem, notice("bad", capitalize(messageOf(error))));
    }
    confirm.ariaBusy = "false";
  };
  element.onkeydown = (event) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    element.requestSubmit();
  };
  return element;
}

/** @param {string} title @param {(close: () => void) => Content} build */
export function openDialog(title, build) {
  const dialog = h("dialog", { "aria-label": title }, h("h2", {}, title));
  dialog.onclose = () => dialog.remove();
  dialog.append(
    h(
      "div",
      { class: "stack" },
      build(() => dialog.close()),
    ),
  );
  document.body.append(dialog);
  dialog.showModal();
}

/**
 * Asks for confirmation or input, runs `action`, and refreshes the view. If the result of `action` has a `warning`, that
 * is shown too.
 * @param {import("../lib/view.js").View} view
 * @param {{title: string, body: Content, label: string, action: () => Promise<any>, success: string, danger?: boolean}} options
 */
export function confirmAction(view, { title, body, label, action, success, danger }) {
  openDialog(title, (close) => {
    view.signal.addEventListener("abort", close);
    const submit = async () => {
      const result = await action();
      close();
      report(success, result);
      view.refresh();
    };
    return form({ body, label, danger, submit, others: button("Close", null, close) });
  });
}
