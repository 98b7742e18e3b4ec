// The SQL console, with the schema and example queries. The query is part of the address.
import { messageOf, runSql, sql } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { capitalize, count, duration, plural, shorten, timestamp } from "../lib/format.js";
import { navigate } from "../lib/view.js";
import { saveFile } from "../components/code.js";
import { form } from "../components/dialog.js";
import { textArea } from "../components/fields.js";
import { dependent, once } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const ROWS_MAX = 1000;
const CELL_CHARACTERS = 300;

const EXAMPLES = [
  [
    "Workflows by outcome",
    "SELECT process, state, count(*) AS instances\nFROM pi_instance\nGROUP BY process, state\nORDER BY instances DESC",
  ],
  [
    "Slowest steps",
    "SELECT process, count(*) AS calls,\n  round(avg(returned_ms - started_ms)) AS average,\n  max(returned_ms - started_ms) AS slowest\nFROM pi_call\nWHERE kind = 'process' AND state = 'done'\nGROUP BY process\nORDER BY slowest DESC",
  ],
  [
    "Most frequent errors",
    "SELECT process, error, count(*) AS calls\nFROM pi_call\nWHERE state = 'failed'\nGROUP BY process, error\nORDER BY calls DESC",
  ],
  [
    "Steps that needed retries",
    "SELECT instance, ref, process, attempts, state\nFROM pi_call\nWHERE attempts > 1\nORDER BY instance DESC\nLIMIT 100",
  ],
  [
    "Awaited signals",
    "SELECT instance, process AS signal, args AS key, called_ms\nFROM pi_call\nWHERE kind = 'signal' AND state = 'running'",
  ],
  [
    "Tasks on each node",
    "SELECT n.name AS node, j.name AS job, count(*) AS tasks\nFROM allocation AS a\nJOIN node AS n ON n.id = a.node\nJOIN job AS j ON j.id = a.job\nWHERE a.finished_ms IS NULL\nGROUP BY 1, 2",
  ],
  ["Service endpoints", "SELECT job, node, address, port_name, port\nFROM endpoint\nORDER BY job, node"],
  ["Largest keys", "SELECT key, length(CAST(value AS BLOB)) AS bytes\nFROM kv\nORDER BY bytes DESC\nLIMIT 20"],
];

/** @param {unknown} value */
const textOf = (value) => (typeof value === "string" ? value : JSON.stringify(value));

/** A spreadsheet would run text that starts like a formula, so such text gets a leading apostrophe. @param {unknown} value */
function csvField(value) {
  if (typeof value !== "string") return value === null ? "" : textOf(value);
  return `"${value.replace(/^(?=\s*[=+\-@]|[\t\r])/, "'").replaceAll('"', '""')}"`;
}

/** @param {string} column @param {unknown} value */
function cell(column, value) {
  if (value === null) return ui.muted("NULL");
  const isTime = column.endsWith("_ms") && typeof value === "number" && value > 1e12;
  return h("code", { title: isTime && timestamp(value) }, shorten(textOf(value), CELL_CHARACTERS));
}

/** @param {Awaited<ReturnType<typeof runSql>>} result @param {number} ms */
function results({ columns, rows, truncated }, ms) {
  const csv = () => [columns, ...rows].map((row) => `${row.map(csvField).join(",")}\r\n`);
  const summary = `${truncated ? `First ${count(rows.length)} rows` : plural(rows.length, "row")} in ${duration(ms)}`;
  /** @type {import("../components/table.js").Column[]} */
  const layout = columns.map((name, i) => [
    name,
    (row) => cell(name, row[i]),
    rows.some((row) => typeof row[i] === "string") ? "text" : "number",
  ]);
  const body = rows.length > 0 ? table(rows, layout) : ui.empty("database", "The query returned no rows");
  const save = ui.button("Download CSV", "download", () => saveFile("query.csv", new Blob(csv())), "small");
  return h("div", { class: "results" }, ui.card(summary, body, save));
}

/** Runs the statement once, however long the page stays open. @param {HTMLElement} output @param {string} statement */
async function run(output, statement) {
  const started = performance.now();
  replace(output, h("div", { class: "skeleton", role: "status", "aria-label": "Running" }, h("i"), h("i"), h("i")));
  try {
    replace(output, results(await runSql(statement, [], ROWS_MAX), performance.now() - started));
  } catch (error) {
    replace(output, ui.notice("bad", "The query failed", capitalize(messageOf(error))));
  }
}

/** @param {View} view @param {Row[]} tables */
const schema = (view, tables) =>
  tables.map(({ name, type, columns }) =>
    h(
      "details",
      {},
      h("summary", {}, h("code", {}, name), type === "view" && h("span", { class: "chip" }, "view")),
      h(
        "ul",
        {},
        JSON.parse(columns).map((/** @type {string[]} */ [column, kind]) =>
          h("li", {}, h("code", {}, column), ui.muted(kind.toLowerCase())),
        ),
        h("li", {}, ui.link(view.link({ q: `SELECT * FROM ${name} LIMIT 100` }), "Show rows")),
      ),
    ),
  );

const loadSchema = () =>
  sql(`SELECT s.name, s.type, (SELECT json_group_array(json_array(name, type)) FROM pragma_table_info(s.name)) AS columns
    FROM sqlite_schema AS s WHERE s.type IN ('table', 'view') AND s.name NOT LIKE 'sqlite%' ORDER BY s.name`);

/** @param {View} view */
export function sqlPage(view) {
  const editor = textArea("Query", "", "SELECT state, count(*) FROM pi_instance GROUP BY state");
  editor.rows = 6;
  editor.required = true;
  let output = h("div");
  const submit = async () => {
    if (editor.value === view.get("q")) await run(output, editor.value);
    else navigate(view.link({ q: editor.value }));
  };
  const answer = dependent(view, ["q"], () => {
    editor.value = view.get("q");
    const help = "The catalog holds all state of the cluster. Queries can read it but not change it.";
    output = h("div", {}, ui.card(null, ui.empty("database", "Write a query, or choose an example", help)));
    if (editor.value !== "") run(output, editor.value);
    return output;
  });
  const hint = h("span", { class: "muted" }, h("kbd", {}, "Ctrl"), h("kbd", {}, "Enter"));
  const examples = EXAMPLES.map(([title, q]) => ui.link(view.link({ q }), title));
  return [
    ui.pageHeader("SQL"),
    h(
      "div",
      { class: "console" },
      h("div", { class: "stack" }, form({ body: editor, label: "Run query", submit, others: hint }), answer),
      h(
        "div",
        { class: "stack" },
        ui.card("Examples", h("nav", { class: "examples", "aria-label": "Examples" }, examples)),
        ui.card(
          "Schema",
          h(
            "div",
            { class: "schema" },
            once(view, loadSchema, (tables) => schema(view, tables)),
          ),
        ),
      ),
    ),
  ];
}
