// The form that starts a workflow, or dispatches a job. Its fields follow from the types of the parameters.
import { EMPTY, canChange, messageOf, path, post, sql } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { isFunction, parametersOf, parseType } from "../lib/flow.js";
import { capitalize } from "../lib/format.js";
import { href, navigate } from "../lib/view.js";
import { codeBlock } from "../components/code.js";
import { field, form, toast } from "../components/dialog.js";
import { fieldFor, jsonField, recordField } from "../components/fields.js";
import { live, once } from "../components/live.js";
import * as ui from "../components/widgets.js";
import { definitionsTable, loadDefinition, loadDefinitions, noDefinitions } from "./definitions.js";
import { loadInstance } from "./instance.js";
import { labelsJson } from "./instance_filter.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

/** The options of a start that the API does not show with an instance. */
const STORED_OPTIONS = `SELECT (SELECT duration_ms FROM instance_deadline WHERE instance = ?1) AS deadline,
  EXISTS (SELECT 1 FROM file_release WHERE instance = ?1) AS release_files,
  (SELECT detail -> '$.reuse' FROM pi_history WHERE instance = ?1 ORDER BY seq LIMIT 1) AS reuse`;

const SWITCHES = [
  ["resume", "Resume: reuse the earlier results of steps that take and return files"],
  ["no_cache", "Reuse no result"],
  ["keep_going", "Finish the steps that do not depend on a failure"],
  ["keep_failed", "Keep the working directories of failed steps"],
  ["release_files", "Release the intermediate files when it completes"],
];

/** An instance with all options of its start. @param {number} id */
async function loadEarlier(id) {
  const [instance, [{ reuse, ...stored }]] = await Promise.all([loadInstance(id, false), sql(STORED_OPTIONS, id)]);
  return { ...instance, ...stored, ...JSON.parse(reuse ?? "{}") };
}

/** Writes a duration exactly, in the largest unit that divides it. @param {number} ms */
function durationText(ms) {
  const [unit, size] = Object.entries({ h: 3_600_000, m: 60_000, s: 1000 }).find(([, n]) => ms % n === 0) ?? ["ms", 1];
  return `${ms / size}${unit}`;
}

/** The options that only a workflow has. @param {Row} [earlier] */
function workflowOptions(earlier = {}) {
  /** @param {string} example @param {string} [value] */
  const text = (example, value) => h("input", { autocomplete: "off", placeholder: `Optional${example}`, value });
  const inputs = {
    queue: text("", earlier.queue),
    priority: text(", from -1000 to 1000", earlier.priority || undefined),
    delay: text(", such as 30s or 2h"),
    deadline: text(", such as 10m", earlier.deadline && durationText(earlier.deadline)),
    rerun: text(", such as Align,Count", earlier.rerun?.join(",")),
  };
  const boxes = SWITCHES.map(([name]) => h("input", { type: "checkbox", checked: Boolean(earlier[name]) }));
  const value = JSON.stringify(Object.entries(earlier.labels ?? {}).map((pair) => pair.join("=")));
  const labels = fieldFor(/** @type {import("../lib/flow.js").Type} */ (parseType("[Text]")), {
    label: "Labels",
    value,
  });
  return {
    element: [
      field("Queue", inputs.queue, "Instances with the same queue begin in order, by default one at a time."),
      field("Priority", inputs.priority),
      field("Delay", inputs.delay),
      field("Deadline", inputs.deadline),
      h("div", { class: "field" }, h("span", {}, "Labels", h("span", { class: "type" }, "name=value")), labels.element),
      field("Processes to run again", inputs.rerun, "Their earlier results are not reused."),
      ...SWITCHES.map(([, label], i) => h("label", { class: "check" }, boxes[i], label)),
    ],
    read: () => ({
      ...Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, input.value.trim()])),
      ...Object.fromEntries(SWITCHES.map(([name], i) => [name, boxes[i].checked || null])),
      labels: labelsJson(JSON.parse(labels.read() ?? "[]").filter(Boolean)),
    }),
  };
}

/** Fields for the parameters, and a switch to plain JSON and back. @param {Row} definition @param {string} [value] */
function argumentsEditor({ kind, signature, source }, value) {
  const parameters = parametersOf({ kind, signature, source });
  const slot = h("div", { class: "contents" });
  const toggle = ui.button("Edit as JSON", null, () => switchMode(), "small");
  let asJson = parameters === null;
  /** @type {(json: string | undefined) => import("../components/fields.js").Field} */
  const build = (json) =>
    parameters === null || asJson
      ? jsonField({ label: "arguments", value: json ?? "{}" })
      : recordField(parameters, { label: "", value: json });
  let current = build(value);
  const switchMode = () => {
    let json;
    try {
      json = (current.draft ?? current.read)() ?? "{}";
    } catch (error) {
      return toast(messageOf(error), "bad");
    }
    asJson = !asJson;
    current = build(json);
    replace(slot, current.element);
    replace(toggle, asJson ? "Edit as form" : "Edit as JSON");
  };
  replace(slot, parameters?.length === 0 ? ui.muted("There are no parameters.") : current.element);
  return { element: slot, toggle: parameters?.length ? toggle : null, read: () => current.read() ?? "{}" };
}

/** @param {Row} definition @param {Row} [earlier] An instance whose arguments and options are filled in. */
function startForm(definition, earlier) {
  const { name, version, kind, source } = definition;
  const isJob = kind === "job";
  const editor = argumentsEditor(definition, earlier?.args);
  const key = h("input", { autocomplete: "off", placeholder: "Optional" });
  const more = isJob ? null : workflowOptions(earlier);
  const submit = async () => {
    const route = isJob ? path`jobs/${name}/dispatch` : path`workflows/${name}/start`;
    /** @type {import("../lib/api.js").Query} */
    const options = { version, key: key.value.trim() || EMPTY, ...more?.read() };
    const { id, warning } = await post(route, editor.read(), options);
    if (warning) toast(capitalize(warning), "waiting");
    navigate(href([isJob ? "jobs" : "workflows", id]));
  };
  const hint = "Starting again with the same key returns the first run instead of creating another.";
  const body = [editor.element, h("hr"), field("Idempotency key", key, hint), ...(more?.element ?? [])];
  return [
    ui.pageHeader(`Start ${name}`, {
      parent: ["Definitions", href(["definitions"])],
      beside: h("span", { class: "chip" }, `version ${version}`),
    }),
    h(
      "div",
      { class: "columns top" },
      ui.card(
        "Arguments",
        h("div", { class: "padded" }, form({ body, label: isJob ? "Start job" : "Start workflow", submit })),
        editor.toggle,
      ),
      source && ui.card(isFunction(definition) ? "Declaration" : "Source", codeBlock(source, "source")),
    ),
  ];
}

/** @param {View} view */
function chooser(view) {
  const render = (/** @type {Row[]} */ rows) =>
    ui.card(null, rows.length > 0 ? definitionsTable(rows, ({ name }) => href(["start", name])) : noDefinitions(view));
  return [
    ui.pageHeader("Start a workflow", { parent: ["Workflows", href(["workflows"])] }),
    h("div", { class: "toolbar" }, ui.searchBox(view, "name", "Filter by name")),
    live(view, () => loadDefinitions("workflow", view.get("name")), render, 10_000),
  ];
}

/** The parameter `from` copies the arguments of an instance. @param {View} view @param {string} name */
export function startPage(view, name) {
  if (!canChange())
    return [ui.pageHeader("Start"), ui.empty("key", "This login is read-only", "Starting needs the role write.")];
  if (name === "") return chooser(view);
  const load = () =>
    Promise.all([
      loadDefinition(name, view.number("version")),
      view.number("from") > 0 ? loadEarlier(view.number("from")) : undefined,
    ]);
  return once(view, load, ([definition, earlier]) => startForm(definition, earlier));
}
