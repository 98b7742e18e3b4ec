// Builds form fields from the types of the workflow language. Fields read and write JSON as text, so that numbers
// keep their precision. The node makes the final type check.
import { messageOf, upload } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { parseDuration } from "../lib/flow.js";
import { entriesOf } from "../lib/json.js";
import { formatJson } from "./code.js";
import { toast, uploads } from "./dialog.js";
import { button, iconButton, muted } from "./widgets.js";

/** @typedef {import("../lib/flow.js").Type} Type */
/** @typedef {import("../lib/flow.js").Member} Member */
/**
 * `read` returns JSON text, or null if the user entered nothing. It throws if the input is invalid.
 * A record also has `draft`, which accepts missing members.
 * @typedef {{element: HTMLElement, read: () => string | null, draft?: () => string | null}} Field
 */
/**
 * `label` names the field for screen readers and in errors, `value` is its initial JSON, and `fallback` is the default
 * that applies if it stays empty.
 * @typedef {{label: string, value?: string, fallback?: string | null}} Options
 */

const LIST_ITEMS_MAX = 50;

/** Returns `text` if it is JSON. @param {string} text @param {string} label */
export function checkJson(text, label) {
  try {
    JSON.parse(text);
    return text;
  } catch (error) {
    const reason = error instanceof Error ? error.message : "";
    throw new Error(`${label} is not valid JSON; text needs double quotes. ${reason}`, { cause: error });
  }
}

/** @param {string} label @param {string} value @param {string} [placeholder] */
export function textArea(label, value, placeholder = "") {
  const area = h("textarea", { "aria-label": label, placeholder, rows: 3, spellcheck: "false" });
  area.value = value;
  return area;
}

/**
 * A single-line input.
 * @param {Options} options @param {string} example @param {(text: string) => string | null} convert @returns {Field}
 */
function inputField({ label, value, fallback }, example, convert) {
  const element = h("input", { "aria-label": label, placeholder: fallback ?? example, autocomplete: "off" });
  if (value !== undefined && value !== "null") element.value = value;
  const read = () => {
    const text = element.value.trim();
    const json = text === "" ? null : convert(text);
    if (text !== "" && json === null) throw new Error(`The value of ${label} should look like ${example}.`);
    return json;
  };
  return { element, read };
}

/** One line that grows: Enter submits, and Shift+Enter adds a line. @param {Options} options @returns {Field} */
function textField({ label, value, fallback }) {
  const element = textArea(label, value?.startsWith('"') ? JSON.parse(value) : "", fallback ?? "");
  element.rows = 1;
  element.className = "line";
  element.onkeydown = (event) => {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    element.form?.requestSubmit();
  };
  // A text area changes line endings, so an untouched value is passed on as it came.
  const initial = element.value;
  const read = () => {
    if (element.value === initial && value?.startsWith('"')) return value;
    return element.value === "" ? null : JSON.stringify(element.value);
  };
  return { element, read };
}

/** @param {Options} options @returns {Field & {element: HTMLTextAreaElement}} */
export function jsonField({ label, value, fallback }) {
  const element = textArea(label, formatJson(value ?? ""), fallback ?? 'JSON, such as "text", 42 or {"a": [1, 2]}');
  return { element, read: () => (element.value.trim() === "" ? null : checkJson(element.value.trim(), label)) };
}

/** Uploads the chosen file and fills in its File value. Only the latest choice counts. @param {Options} options @returns {Field} */
function fileField(options) {
  const json = jsonField({ ...options, fallback: options.fallback ?? "Choose a file to upload it" });
  const chooser = h("input", { type: "file", "aria-label": `Upload ${options.label}` });
  const hint = json.element.placeholder;
  let current = new AbortController();
  /** Why the field does not have the value of the chosen file. */
  let problem = "";
  const settle = (why = "") => {
    current.abort();
    uploads.delete(chooser);
    problem = why;
    json.element.placeholder = why || hint;
  };
  json.element.rows = 1;
  // After a failure, choosing the same file again must count as a change.
  chooser.onclick = () => void (problem && !uploads.has(chooser) && (chooser.value = ""));
  json.element.oninput = () => {
    chooser.value = "";
    settle();
  };
  chooser.onchange = () => {
    const file = chooser.files?.[0];
    json.element.value = "";
    settle(file && `${file.name} is still being uploaded.`);
    if (!file) return;
    const { signal } = (current = new AbortController());
    const succeed = (/** @type {unknown} */ value) => {
      if (signal.aborted) return;
      json.element.value = JSON.stringify(value);
      settle();
      toast(`Uploaded ${file.name}`);
    };
    const fail = (/** @type {unknown} */ error) => {
      if (signal.aborted) return;
      settle(`The upload of ${file.name} has failed. Choose the file again. ${messageOf(error)}`);
      toast(problem, "bad");
    };
    uploads.set(chooser, upload(file, signal).then(succeed, fail));
  };
  const read = () => {
    if (problem) throw new Error(problem);
    return json.read();
  };
  return { element: h("div", { class: "parts" }, chooser, json.element), read };
}

/**
 * A choice between labels, some of which have a value.
 * @param {{name: string, type: Type | null, json?: string}[]} labels @param {Options} options @returns {Field}
 */
function choiceField(labels, { label, value, fallback }) {
  const [[given, payload] = []] = entriesOf(value);
  const literal = (/** @type {(typeof labels)[0]} */ choice) => choice.json ?? JSON.stringify(choice.name);
  const select = h(
    "select",
    { "aria-label": label },
    h("option", { value: "" }, fallback ? `Default: ${fallback}` : "Choose…"),
  );
  for (const choice of labels)
    select.append(h("option", { selected: choice.name === given || literal(choice) === value }, choice.name));
  const slot = h("div", { class: "contents" });
  /** @type {() => string | null} */
  let read = () => null;
  const choose = () => {
    const choice = labels[select.selectedIndex - 1];
    const options = { label: `${label}.${select.value}`, value: select.value === given ? payload : undefined };
    const type = choice?.type;
    const inner = type && fieldFor(type, options);
    replace(slot, inner?.element);
    if (inner) read = () => `{${JSON.stringify(choice.name)}:${required(inner, type, options.label)}}`;
    else read = () => (choice ? literal(choice) : null);
  };
  select.onchange = choose;
  choose();
  return { element: h("div", { class: "parts" }, select, slot), read: () => read() };
}

/** @param {Type} type @param {Options} options @returns {Field} */
function listField(type, options) {
  const values = entriesOf(options.value);
  if (values.length > LIST_ITEMS_MAX) return jsonField(options);
  /** @type {Map<Field, string>} */
  const items = new Map();
  const rows = h("div", { class: "parts" });
  let added = 0;
  const add = (/** @type {string | undefined} */ value) => {
    const label = `${options.label}[${added++}]`;
    const item = fieldFor(type, { label, value });
    const remove = () => {
      items.delete(item);
      row.remove();
      more.focus();
    };
    const row = h("div", { class: "item" }, item.element, iconButton(`Remove ${label}`, "close", remove));
    items.set(item, label);
    rows.append(row);
    return row;
  };
  const more = button(
    "Add item",
    "plus",
    () => /** @type {HTMLElement} */ (add(undefined).querySelector("input, textarea, select, button")).focus(),
    "small",
  );
  more.ariaLabel = `Add item to ${options.label}`;
  for (const [, value] of values) add(value);
  const read = () => {
    if (items.size === 0 && options.value === undefined) return null;
    return `[${[...items].map(([item, label]) => required(item, type, label)).join(",")}]`;
  };
  return { element: h("div", { class: "parts" }, rows, more), read };
}

/** @param {[Type, Type]} types @param {Options} options @returns {Field} */
function pairField(types, { label, value }) {
  const values = entriesOf(value);
  const parts = types.map((type, i) => fieldFor(type, { label: `${label}[${i}]`, value: values[i]?.[1] }));
  const element = h("div", { class: "parts nested" }, parts[0].element, parts[1].element);
  const read = () => {
    if (isBlank(element)) return null;
    return `[${parts.map((part, i) => required(part, types[i], `${label}[${i}]`)).join(",")}]`;
  };
  return { element, read };
}

/**
 * The fields of a record, or of a parameter list if `label` is "". Members that stay empty take their default.
 * @param {Member[]} members @param {Options} options @returns {Field}
 */
export function recordField(members, { label, value, fallback }) {
  const values = new Map(entriesOf(value));
  const fields = members.map((member) => {
    const name = label === "" ? member.name : `${label}.${member.name}`;
    const input = fieldFor(member.type, { label: name, value: values.get(member.name), fallback: member.fallback });
    return { ...member, input, label: name };
  });
  const rows = fields.map(({ name, type, fallback, input }) => {
    const summary = type.text.length <= 32 || type.kind === "name" || type.kind === "list" ? type.text : type.kind;
    const hint = h("span", { class: "type", title: type.text }, summary, fallback !== null && ", optional");
    return h("div", { class: "field" }, h("span", {}, name, hint), input.element);
  });
  const element = h("div", { class: label === "" ? "form" : "form nested" }, rows);
  const read = () => {
    if (fallback && isBlank(element)) return null;
    const pairs = fields.flatMap(({ name, type, fallback, input, label }) => {
      const json = fallback === null ? required(input, type, label) : input.read();
      return json === null ? [] : `${JSON.stringify(name)}:${json}`;
    });
    return `{${pairs.join(",")}}`;
  };
  const draft = () => {
    if (fallback && isBlank(element)) return null;
    const pairs = fields.flatMap(({ name, type, fallback, input }) => {
      const json = (input.draft ?? input.read)() ?? (fallback === null ? (emptyValue(type) ?? "null") : null);
      return json === null ? [] : `${JSON.stringify(name)}:${json}`;
    });
    return `{${pairs.join(",")}}`;
  };
  return { element, read, draft };
}

/** Whether the user has entered nothing in any field inside the element. @param {HTMLElement} element */
const isBlank = (element) =>
  [...element.querySelectorAll("input:not([type=checkbox]), :checked:not(option), textarea, select, .item")].every(
    (control) => "value" in control && control.value === "",
  );

/** The value of a field that has no default. @param {Field} field @param {Type} type @param {string} label */
function required(field, type, label) {
  const json = field.read() ?? emptyValue(type);
  if (json === null) throw new Error(`Enter a value for ${label}.`);
  return json;
}

/** What an empty field means. @param {Type} type @returns {string | null} */
function emptyValue(type) {
  if (type.optional) return "null";
  if (type.kind === "list") return "[]";
  if (type.kind !== "pair") return type.text === "Text" ? '""' : type.text === "()" ? "null" : null;
  const parts = type.parts.map(emptyValue);
  return parts.includes(null) ? null : `[${parts.join(",")}]`;
}

/** Accepts spellings such as "+5", ".5" and "007", which JSON does not. @param {string} text */
function numberJson(text) {
  const [, sign, whole, fraction, exponent] = /^([+-]?)(\d*)(?:\.(\d*))?([eE][+-]?\d+)?$/.exec(text) ?? [];
  if (!whole && !fraction) return null;
  return `${sign === "-" ? "-" : ""}${whole.replace(/^0+/, "") || "0"}${fraction ? `.${fraction}` : ""}${exponent ?? ""}`;
}

/** A field whose value must be given, unless its type allows that it is empty. @param {Type} type @param {string} label @returns {Field} */
export function valueField(type, label) {
  const field = fieldFor(type, { label });
  return { element: field.element, read: () => required(field, type, label) };
}

/** Offers true and false as two buttons, each of which submits the form with its value. @returns {Field} */
export function answerField() {
  let pressed = "";
  const answer = (/** @type {string} */ value) => () => {
    pressed = value;
    element.closest("form")?.requestSubmit();
    pressed = "";
  };
  const buttons = ["true", "false"].map((value) => button(`Send ${value}`, null, answer(value), "primary"));
  const element = h("div", { class: "actions answers" }, buttons);
  const read = () => {
    if (pressed === "") throw new Error("Choose true or false.");
    return pressed;
  };
  return { element, read };
}

/** An empty field means null, unless it has another default: then a check box does. @param {Type} type @param {Options} options @returns {Field} */
function optionalField(type, { label, value, fallback }) {
  const inner = fieldFor(
    { ...type, optional: false },
    { label, value: value === "null" ? undefined : value, fallback: fallback ?? "null" },
  );
  if ((fallback ?? "null") === "null") return inner;
  const none = h("input", { type: "checkbox", "aria-label": `${label} is null`, checked: value === "null" });
  const slot = h("div", { class: "parts", hidden: none.checked }, inner.element);
  none.onchange = () => (slot.hidden = none.checked);
  const element = h("div", { class: "parts" }, slot, h("label", { class: "check" }, none, "No value (null)"));
  return {
    element,
    read: () => (none.checked ? "null" : inner.read()),
    draft: () => (none.checked ? "null" : (inner.draft ?? inner.read)()),
  };
}

/** @param {Type} type @param {Options} options @returns {Field} */
export function fieldFor(type, options) {
  if (type.optional) return optionalField(type, options);
  if (type.kind === "record") return recordField(type.members, options);
  if (type.kind === "list") return listField(type.item, options);
  if (type.kind === "choice") return choiceField(type.labels, options);
  if (type.kind === "pair") return pairField(type.parts, options);
  if (type.kind === "sum")
    return choiceField(
      type.parts.map((part, i) => ({ name: i === 0 ? "left" : "right", type: part })),
      options,
    );
  switch (type.text) {
    case "Text":
      return textField(options);
    case "Number":
      return inputField(options, "42 or 1.5", numberJson);
    case "Duration":
      return inputField(
        { ...options, value: options.value?.replace(/^\d+$/, "$&ms") },
        "30s, 5m or 1h30m",
        (text) => parseDuration(text)?.toString() ?? null,
      );
    case "Bool":
      return choiceField(
        ["true", "false"].map((name) => ({ name, type: null, json: name })),
        options,
      );
    case "()":
      return { element: muted("No value is needed."), read: () => null };

    case "File":
      return fileField(options);
    default:
      return jsonField(options);
  }
}
