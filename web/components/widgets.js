// Small building blocks that all pages share.
import { canChange } from "../lib/api.js";
import { h, svg } from "../lib/dom.js";
import { capitalize, count, relative, timestamp } from "../lib/format.js";
import { icon } from "./icons.js";

/** @typedef {import("../lib/dom.js").Content} Content */
/** @typedef {import("../lib/view.js").View} View */
/** @typedef {import("./icons.js").IconName} IconName */
/** @typedef {"good" | "bad" | "active" | "waiting" | "neutral"} Tone */

/** @type {[Tone, string[]][]} */
const TONES = [
  ["good", ["complete", "completed", "done", "alive", "healthy", "in_use", "result", "return", "replied", "current"]],
  ["good", ["serving"]],
  [
    "bad",
    [
      "failed",
      "stuck",
      "lost",
      "dead",
      "node_away",
      "unhealthy",
      "call_failed",
      "attempt_failed",
      "runaway",
      "overflow",
      "refused",
      "unanswered",
      "deadline_exceeded",
      "crashing",
      "stranded",
      "incomplete",
      "failing",
      "unplaceable",
      "rollout failed",
    ],
  ],
  ["waiting", ["overdue", "awaiting promotion"]],
  ["active", ["running", "start", "call"]],
  ["waiting", ["ready", "backoff", "pending", "placed", "stopping", "paused", "suspect", "draining", "waiting"]],
  [
    "waiting",
    ["reverting", "reverted", "attempt_lost", "queued", "delayed", "debounced", "cancelling", "blocked", "waking"],
  ],
];

/** The color and icon for a state of any kind of row. @param {string} state @returns {Tone} */
export const toneOf = (state) => TONES.find(([, states]) => states.includes(state))?.[0] ?? "neutral";

/** @param {string} state */
export const badge = (state) =>
  h("span", { class: `badge ${toneOf(state)}` }, icon(toneOf(state)), capitalize(state.replaceAll("_", " ")));

/** @param {Content[]} content */
export const muted = (...content) => h("span", { class: "muted" }, ...content);

/** A name in a table. A long one is cut off, so that it leaves room for the other columns. @param {string} text */
export const clip = (text) => h("span", { class: "clip", title: text }, text);

/** Text for screen readers only. @param {string} text */
export const unseen = (text) => h("span", { class: "unseen" }, text);

/** @param {string} address @param {Content[]} content */
export const link = (address, ...content) => h("a", { href: address }, ...content);

/** @param {number | null} ms */
export const time = (ms) => (ms === null ? muted("–") : h("time", { title: timestamp(ms) }, relative(ms)));

/** @param {string} label @param {IconName | null} name @param {() => unknown} onclick @param {string} [style] */
export const button = (label, name, onclick, style = "") =>
  h("button", { type: "button", class: `button ${style}`, "data-key": label, onclick }, name && icon(name), label);

/** @param {string} label @param {IconName | null} name @param {string} address @param {string} [style] */
export const linkButton = (label, name, address, style = "") =>
  h("a", { class: `button ${style}`, href: address }, name && icon(name), label);

/** A button that changes something. It is disabled for a read-only login. @type {typeof button} */
export function changeButton(label, name, onclick, style) {
  const element = button(label, name, onclick, style);
  return canChange() ? element : Object.assign(element, { disabled: true, title: "This login is read-only" });
}

/** The same for a link to the form that starts something. @param {string} label @param {string} address @param {string} [style] */
export const changeLink = (label, address, style) =>
  canChange() ? linkButton(label, "play", address, style) : changeButton(label, "play", () => {}, style);

/** @param {string} label @param {IconName} name @param {(event: Event) => unknown} onclick */
export const iconButton = (label, name, onclick) =>
  h("button", { type: "button", class: "icon-button", title: label, "aria-label": label, onclick }, icon(name));

/**
 * The top of a page. It also names the browser's tab.
 * @param {string} title
 * @param {{parent?: [string, string], beside?: Content, actions?: Content, note?: Content}} [options]
 */
export function pageHeader(title, { parent, beside, actions, note } = {}) {
  document.title = `${title} · clusterd`;
  return h(
    "header",
    { class: "page-header" },
    h(
      "div",
      {},
      parent && h("a", { class: "parent", href: parent[1] }, parent[0]),
      h("div", { class: "title" }, h("h1", {}, title), beside),
      note && h("p", { class: "muted" }, note),
    ),
    h("div", { class: "actions" }, actions),
  );
}

/** @param {Content} title @param {Content} body @param {Content} [aside] Shown opposite the title. */
export const card = (title, body, aside) =>
  h("section", { class: "card" }, title && h("header", {}, h("h2", {}, title), aside), body);

/** A list of labelled values; those that are null are left out. @param {[string, Content][]} pairs */
export const facts = (pairs) =>
  h(
    "dl",
    { class: "facts" },
    pairs
      .filter(([, value]) => value !== null && value !== false)
      .map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value))),
  );

/** @param {Tone} tone @param {Content} title @param {Content} [text] @param {Content} [actions] */
export const notice = (tone, title, text, actions) =>
  h(
    "div",
    { class: `notice ${tone}`, role: tone === "bad" ? "alert" : "status" },
    icon(tone === "bad" ? "alert" : tone),
    h("div", {}, h("strong", {}, title), text && h("p", { tabindex: 0 }, text)),
    actions && h("div", { class: "actions" }, actions),
  );

/** Explains why there is nothing to show. @param {IconName} name @param {string} title @param {Content[]} help */
export const empty = (name, title, ...help) =>
  h("div", { class: "empty" }, icon(name), h("strong", {}, title), ...help.map((line) => h("p", {}, line)));

/** @param {string} text */
export const command = (text) => h("code", { class: "command" }, text);

/**
 * Links that set one query parameter, drawn as tabs or as a segmented control. The first choice is the default.
 * @param {View} view @param {"tabs" | "segments"} style @param {string} name
 * @param {[value: string, label: string, total?: number][]} choices @param {string[]} [reset] Parameters to remove.
 * @param {string} [chosen] The current value, if it is not that of the parameter.
 */
export function choiceLinks(view, style, name, choices, reset = [], chosen = view.get(name)) {
  const current = choices.find(([value]) => value === chosen) ?? choices[0];
  const cleared = Object.fromEntries(reset.map((parameter) => [parameter, null]));
  const links = choices.map(([value, label, total]) =>
    h(
      "a",
      { href: view.link({ ...cleared, [name]: value }), "aria-current": value === current[0] && "true" },
      label,
      total !== undefined && h("span", { class: "total" }, count(total)),
    ),
  );
  return h("nav", { class: style, "aria-label": capitalize(name) }, links);
}

/**
 * A search box that is bound to a query parameter.
 * @param {View} view @param {string} name @param {string} label @param {string[]} [reset] Parameters to remove.
 */
export function searchBox(view, name, label, reset = []) {
  const input = h("input", { type: "search", placeholder: label, "aria-label": label, spellcheck: "false" });
  let timer = 0;
  input.oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      timer = 0;
      view.set({ ...Object.fromEntries(reset.map((parameter) => [parameter, null])), [name]: input.value });
    }, 200);
  };
  const show = () => {
    if (timer === 0 && input.value !== view.get(name)) input.value = view.get(name);
  };
  view.onRefresh(show);
  show();
  return h("label", { class: "search" }, icon("search"), input);
}

/**
 * A drop-down list that is bound to a query parameter.
 * @param {View} view @param {string} name @param {string} label
 * @param {[value: string, label: string][]} choices @param {string[]} [reset] Parameters to remove.
 */
export function selectBox(view, name, label, choices, reset = []) {
  const options = choices.map(([value, text]) => h("option", { value }, text));
  const select = h("select", { "aria-label": label }, options);
  select.onchange = () =>
    view.set({ ...Object.fromEntries(reset.map((parameter) => [parameter, null])), [name]: select.value });
  const show = () => {
    const value = view.get(name);
    if (![...select.options].some((option) => option.value === value)) select.append(h("option", { value }, value));
    select.value = value;
  };
  view.onRefresh(show);
  show();
  return select;
}

/** A bar that shows parts of a total. @param {[Tone, number][]} parts @param {number} total @param {string} label */
export function meter(parts, total, label) {
  let x = 0;
  const rectangles = parts.map(([tone, value]) => {
    const width = Math.min(100 - x, (100 * value) / Math.max(total, 1));
    x += width;
    return svg("rect", { class: tone, x: `${x - width}%`, width: `${width}%`, height: "100%" });
  });
  return svg("svg", { class: "meter", role: "img", "aria-label": label }, rectangles);
}

/**
 * The details of the row that a query parameter selects. Escape closes it.
 * @param {View} view @param {string} name @param {Content[]} content
 */
export function panel(view, name, ...content) {
  const element = h("aside", { class: "panel", "aria-label": `Selected ${name}` }, ...content);
  const onKey = (/** @type {KeyboardEvent} */ event) => {
    if (event.key === "Escape" && !document.querySelector("dialog") && !(event.target instanceof HTMLInputElement))
      view.set({ [name]: null });
  };
  addEventListener("keydown", onKey, { signal: view.signal });
  return element;
}
