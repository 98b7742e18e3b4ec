// Who holds or waits for each lock and election, and who publishes or subscribes to each topic. It reads the same two
// views as `clusterctl coordination`.
import { sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { live } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../components/table.js").Column} Column */

const ROWS_MAX = 500;
const MATCHES =
  "(instr(lower(name), lower(?1)) OR instr(lower(job_name), lower(?1)) OR instr(lower(node_name), lower(?1)))";
const LOCKS = `SELECT kind, name, position, token, owner, job, job_name, task, allocation, node_name,
  iif(typeof(value) = 'text', substr(value, 1, 200), '(binary)') AS value
  FROM lock_queue WHERE ${MATCHES} ORDER BY name, kind, position LIMIT ${ROWS_MAX + 1}`;
const TOPICS = `SELECT * FROM (SELECT topic AS name, *,
  partitions - sum(role = 'publisher') OVER (PARTITION BY topic) AS missing FROM topic_client)
  WHERE ${MATCHES} ORDER BY name, role, part, session LIMIT ${ROWS_MAX + 1}`;

/** @param {Row} row */
function client({ job, job_name, task, allocation, owner, session }) {
  if (job_name === null) return ui.clip(owner || (session ? `Session ${session}` : "–"));
  return ui.link(href(["jobs", job], { task: allocation }), job_name, task !== null && `, task ${task}`);
}

/** @param {Row} row */
const lockRole = ({ kind, position }) =>
  position > 0 ? ui.muted(`Waiter ${count(position)}`) : kind === "lock" ? "Holder" : "Leader";

/** @param {Row} row */
const partition = ({ part, partitions, missing }) => [
  partitions === 0 ? ui.muted("–") : part === null ? `All ${partitions}` : `${part} of ${partitions}`,
  missing > 0 && [" ", h("span", { class: "state bad" }, `(${missing} missing)`)],
];

/** @param {Column[1]} role @param {Column[]} details @returns {Column[]} */
const columns = (role, ...details) => [
  ["Name", ({ name }) => ui.clip(name), "narrow"],
  ["Kind", ({ kind }) => capitalize(kind), "roomy"],
  ["Role", role],
  ["Client", client, "fill"],
  ["Node", ({ node_name }) => ui.clip(node_name ?? "–"), "narrow optional"],
  ...details,
];
const LOCK_COLUMNS = columns(
  lockRole,
  ["Value", ({ value }) => ui.clip(value), "narrow optional"],
  ["Token", ({ token }) => String(token), "number optional"],
);
const TOPIC_COLUMNS = columns(({ role }) => capitalize(role), ["Partition", partition, "roomy"]);

/** @param {import("../lib/view.js").View} view */
export function coordinationPage(view) {
  const search = () => view.get("name").trim();
  /** @param {string} title @param {Row[]} rows @param {Column[]} shown @param {string} none @param {string} command */
  const section = (title, rows, shown, none, command) => [
    rows.length > ROWS_MAX &&
      ui.notice("waiting", `Only the first ${count(ROWS_MAX)} rows are shown`, "Use the filter to find the others."),
    ui.card(
      title,
      rows.length > 0
        ? table(rows.slice(0, ROWS_MAX), shown)
        : search()
          ? ui.empty("search", "Nothing matches this filter")
          : ui.empty("lock", none, ui.command(command)),
    ),
  ];
  return [
    ui.pageHeader("Coordination"),
    h("div", { class: "toolbar" }, ui.searchBox(view, "name", "Filter by name, job or node")),
    live(
      view,
      () => Promise.all([sql(LOCKS, search()), sql(TOPICS, search())]),
      ([locks, topics]) => [
        section("Locks and elections", locks, LOCK_COLUMNS, "No lock is held", "clusterctl lock NAME -- COMMAND"),
        section("Topics", topics, TOPIC_COLUMNS, "No topic is published", "clusterctl topic publish NAME -- COMMAND"),
      ],
    ),
  ];
}
