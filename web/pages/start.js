// The form that starts a workflow, or dispatches a job. Its fields follow from the types of the parameters.
import { EMPTY, canChange, messageOf, optional, path, post } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { isFunction, parametersOf } from "../lib/flow.js";
import { capitalize } from "../lib/format.js";
import { href, navigate } from "../lib/view.js";
import { codeBlock } from "../components/code.js";
import { field, form, toast } from "../components/dialog.js";
import { jsonField, recordField } from "../components/fields.js";
import { live, once } from "../components/live.js";
import * as ui from "../components/widgets.js";
import { definitionsTable, loadDefinition, loadDefinitions, noDefinitions } from "./definitions.js";
import { loadInstance } from "./instance.js";
import { formatLabels, parseLabels } from "./instance_filter.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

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

/** @param {Row} definition @param {Row} [earlier] An instance whose arguments, queue and labels are filled in. */
function startForm(definition, earlier) {
  const { name, version, kind, source } = definition;
  const isJob = kind === "job";
  const editor = argumentsEditor(definition, earlier?.args);
  const key = h("input", { autocomplete: "off", placeholder: "Optional" });
  const queue = h("input", { autocomplete: "off", placeholder: "Optional", value: earlier?.queue });
  const delay = h("input", { autocomplete: "off", placeholder: "Optional, such as 30s or 2h" });
  const deadline = h("input", { autocomplete: "off", placeholder: "Optional, such as 10m" });
  const labels = h("input", {
    autocomplete: "off",
    placeholder: "Optional, such as customer=4711, region=eu",
    value: formatLabels(earlier?.labels ?? {}),
  });
  const resume = h("input", { type: "checkbox" });
  const submit = async () => {
    const route = isJob ? path`jobs/${name}/dispatch` : path`workflows/${name}/start`;
    /** @type {import("../lib/api.js").Query} */
    const options = { version, key: key.value.trim() || EMPTY, queue: queue.value.trim(), delay: delay.value.trim() };
    Object.assign(options, { deadline: deadline.value.trim(), labels: parseLabels(labels.value) });
    if (resume.checked) options.resume = true;
    const { id, warning } = await post(route, editor.read(), options);
    if (warning) toast(capitalize(warning), "waiting");
    navigate(href([isJob ? "jobs" : "workflows", id]));
  };
  const hint = "Starting again with the same key returns the first run instead of creating another.";
  const body = [
    editor.element,
    !isJob &&
      h("label", { class: "check" }, resume, "Resume: reuse the earlier results of steps that take and return files"),
    h("hr"),
    field("Idempotency key", key, hint),
    !isJob && field("Queue", queue, "Instances with the same queue begin in order, by default one at a time."),
    !isJob && field("Delay", delay),
    !isJob && field("Deadline", deadline),
    !isJob && field("Labels", labels),
  ];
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
      view.number("from") > 0 ? optional(loadInstance(view.number("from"), false)) : undefined,
    ]);
  return once(view, load, ([definition, earlier]) => startForm(definition, earlier));
}
