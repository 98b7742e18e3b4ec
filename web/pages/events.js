// The log of events, as a page and as a tab of an instance.
import { getPage, now, path, post } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { jsonCell } from "../components/code.js";
import { confirmAction } from "../components/dialog.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const RECEIPTS_SHOWN = 3;

/** @type {[milliseconds: string, label: string][]} */
const PERIODS = [
  ["", "Any time"],
  ["3600000", "Last hour"],
  ["86400000", "Last day"],
];

/** @param {Row} event */
function receivers({ receipts, started, woken }) {
  if (receipts.length === 0) return ui.muted("None");
  const shown = /** @type {Row[]} */ (receipts)
    .slice(0, RECEIPTS_SHOWN)
    .map(({ instance, role }) => [ui.link(href(["workflows", instance]), `#${instance}`), ` ${role} `]);
  return [shown, receipts.length > RECEIPTS_SHOWN && ui.muted(`${count(started)} started, ${count(woken)} woken`)];
}

/** @param {View} view @param {Row} event */
function emitAgain(view, { id, name }) {
  confirmAction(view, {
    title: `Emit ${name} again`,
    body: [h("p", {}, "This starts the workflows that declare the event, and wakes the waits for it.")],
    label: "Emit again",
    success: "Event emitted",
    action: () => post(path`events/${name}`, JSON.stringify({ again: id })),
  });
}

/** @param {View} view @param {() => import("../lib/api.js").Query} filter */
function eventList(view, filter) {
  const again = (/** @type {Row} */ event) =>
    event.state !== "expired" && ui.changeButton("Emit again", null, () => emitAgain(view, event), "small");
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Name", ({ name }) => ui.clip(name), "narrow"],
    ["Key", ({ key }) => jsonCell(key), "narrow optional"],
    ["Value", ({ state, value }) => (state === "expired" ? ui.muted("Expired") : jsonCell(value)), "fill optional"],
    ["Instances", receivers],
    ["Emitted", ({ time_ms }) => ui.time(time_ms), "number optional"],
    [ui.unseen("Actions"), again, "number"],
  ];
  const none = () => ui.empty("send", "There are no such events", ui.command("clusterctl workflow emit order.paid"));
  return live(
    view,
    () => getPage("event-log", { ...filter(), after: view.get("after"), limit: 50 }, ["key", "value"]),
    ({ items, next }) => [
      ui.card(null, items.length > 0 ? table(items, columns, { key: ({ id }) => id }) : none()),
      cursorPager(view, next),
    ],
  );
}

/** @param {View} view @param {string} instance */
export const instanceEvents = (view, instance) => eventList(view, () => ({ instance }));

/** @param {View} view */
export function eventsPage(view) {
  const filter = () => ({
    name: view.get("name"),
    key: view.get("key") && JSON.stringify(view.get("key")),
    since: view.get("within") && Math.round(now() - Number(view.get("within"))),
  });
  return [
    ui.pageHeader("Events"),
    h(
      "div",
      { class: "toolbar" },
      ui.searchBox(view, "name", "Exact name", ["after"]),
      ui.searchBox(view, "key", "Exact key, as a text", ["after"]),
      ui.selectBox(view, "within", "Emitted", PERIODS, ["after"]),
    ),
    eventList(view, filter),
  ];
}
