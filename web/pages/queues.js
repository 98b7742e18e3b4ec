// The queues that have unfinished instances, and whose turn it is in each, and the limits of queues.
import { getPage, path, put, remove, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction, field, perform } from "../components/dialog.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { instanceName, instanceState } from "./instances.js";

const PAGE_SIZE = 50;
// No UTF-8 text contains the byte 0xff, so it sorts after every name that has the prefix.
const QUEUES = `SELECT q.queue, id, process, state, phase, started_ms,
    (SELECT count(*) FROM queue_entry AS e JOIN pi_instance AS i ON i.id = e.instance
      WHERE e.queue = q.queue AND i.phase IN ('queued', 'delayed')) AS waiting, total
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
  ["Running", ({ total, waiting }) => count(total - waiting), "number optional"],
  ["Waiting", ({ waiting }) => count(waiting), "number"],
];

/** @param {import("../lib/view.js").View} view */
function limitDialog(view) {
  const pattern = h("input", { required: true, autocomplete: "off", placeholder: "customer/*" });
  const concurrency = h("input", { type: "number", required: true, min: 1, max: 1000, step: 1 });
  confirmAction(view, {
    title: "Limit a queue",
    body: [
      field("Queue", pattern, "A name, or a prefix followed by * for each queue that has it."),
      field("At a time", concurrency),
    ],
    label: "Set limit",
    success: "Limit set",
    action: () => put(path`queue-limits/${pattern.value}`, JSON.stringify({ concurrency: Number(concurrency.value) })),
  });
}

/** @param {import("../lib/view.js").View} view */
function limits(view) {
  const reset = (/** @type {string} */ pattern) => () =>
    perform(() => remove(path`queue-limits/${pattern}`), "Limit removed").then(() => view.refresh());
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Queue", ({ pattern }) => h("code", {}, pattern), "fill"],
    ["At a time", ({ concurrency }) => count(concurrency), "number"],
    [ui.unseen("Actions"), ({ pattern }) => ui.changeButton("Remove", null, reset(pattern), "small"), "number"],
  ];
  return live(
    view,
    () => getPage("queue-limits"),
    (page) =>
      page.items.length > 0 &&
      ui.card(
        "Limits",
        table(page.items, columns, { key: ({ pattern }) => pattern }),
        page.next !== null && ui.muted(`The first ${page.items.length}`),
      ),
    10_000,
  );
}

/** @param {import("../lib/view.js").View} view */
export function queuesPage(view) {
  const none = () =>
    view.get("prefix") || view.get("after")
      ? ui.empty("search", "No queue has this prefix")
      : ui.empty(
          "queue",
          "All queues are idle",
          "Instances with the same queue begin in order, by default one at a time.",
          ui.command("clusterctl workflow start Charge --queue customer/ann"),
        );
  const list = (/** @type {import("../lib/api.js").Row[]} */ rows) =>
    table(rows, COLUMNS, { key: ({ queue }) => queue, address: ({ queue }) => href(["workflows"], { queue }) });
  return [
    ui.pageHeader("Queues", { actions: ui.changeButton("Limit a queue", "scale", () => limitDialog(view)) }),
    h("div", { class: "toolbar" }, ui.searchBox(view, "prefix", "Filter by prefix", ["after"])),
    live(
      view,
      () => sql(QUEUES, view.get("prefix"), view.get("after")),
      (rows) => [
        ui.card(null, rows.length > 0 ? list(rows.slice(0, PAGE_SIZE)) : none()),
        cursorPager(view, rows.length > PAGE_SIZE ? rows[PAGE_SIZE - 1].queue : null),
      ],
    ),
    limits(view),
  ];
}
