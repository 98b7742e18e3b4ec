// The queues that have unfinished instances, and whose turn it is in each.
import { sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { instanceName, instanceState } from "./instances.js";

const PAGE_SIZE = 50;
// No UTF-8 text contains the byte 0xff, so it sorts after every name that has the prefix.
const QUEUES = `SELECT q.queue, total, id, process, state, phase, started_ms
  FROM (SELECT queue, count(*) AS total, min(position), instance FROM queue_entry
    WHERE queue >= max(?1, ?2) AND queue <> ?2 AND queue < ?1 || CAST(x'ff' AS TEXT)
    GROUP BY queue ORDER BY queue LIMIT ${PAGE_SIZE + 1}) AS q
  JOIN pi_instance ON id = q.instance ORDER BY q.queue`;

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  ["Queue", ({ queue }) => h("code", {}, ui.clip(queue))],
  [
    "Has its turn",
    (row) => [ui.link(href(["workflows", row.id]), instanceName(row)), " ", instanceState(row)],
    "fill optional",
  ],
  ["Started", ({ started_ms }) => ui.time(started_ms), "number"],
  ["Waiting", ({ total }) => count(total - 1), "number"],
];

/** @param {import("../lib/view.js").View} view */
export function queuesPage(view) {
  const none = () =>
    view.get("prefix") || view.get("after")
      ? ui.empty("search", "No queue has this prefix")
      : ui.empty(
          "queue",
          "All queues are idle",
          "Instances with the same queue run one at a time.",
          ui.command("clusterctl workflow start Charge --queue customer/ann"),
        );
  const list = (/** @type {import("../lib/api.js").Row[]} */ rows) =>
    table(rows, COLUMNS, { key: ({ queue }) => queue, address: ({ queue }) => href(["workflows"], { queue }) });
  return [
    ui.pageHeader("Queues"),
    h("div", { class: "toolbar" }, ui.searchBox(view, "prefix", "Filter by prefix", ["after"])),
    live(
      view,
      () => sql(QUEUES, view.get("prefix"), view.get("after")),
      (rows) => [
        ui.card(null, rows.length > 0 ? list(rows.slice(0, PAGE_SIZE)) : none()),
        cursorPager(view, rows.length > PAGE_SIZE ? rows[PAGE_SIZE - 1].queue : null),
      ],
    ),
  ];
}
