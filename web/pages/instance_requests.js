// The requests that an instance has received, with their replies.
import { getPage } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { elapsed, shorten } from "../lib/format.js";
import { jsonCell } from "../components/code.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { signalDialog } from "./instance_actions.js";

/** @typedef {import("../lib/api.js").Row} Row */

/** @param {Row} request */
function outcome({ state, received, value, error }) {
  if (error) return h("span", { title: shorten(error.message, 2000) }, shorten(error.message, 300));
  if (state === "replied") return jsonCell(value);
  return ui.muted(received ? "Received" : "Not received yet");
}

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  ["Name", ({ name }) => ui.clip(name), "narrow"],
  ["State", ({ state }) => ui.badge(state)],
  ["Reply", outcome, "fill"],
  ["Sent", ({ created_ms }) => ui.time(created_ms), "number optional"],
  ["Duration", ({ created_ms, finished_ms }) => elapsed(created_ms, finished_ms), "number optional"],
];

/** @param {import("../lib/view.js").View} view @param {Row} instance */
export function requests(view, instance) {
  const send = ui.changeButton("Send a request", "send", () => signalDialog(view, instance, undefined, true));
  const none = () => ui.empty("send", "This instance has no requests", "A request is a signal with one durable reply.");
  return [
    h("div", { class: "toolbar" }, send),
    live(
      view,
      () => getPage(`instances/${instance.id}/requests`, { after: view.get("after"), limit: 50 }, ["value"]),
      ({ items, next }) => [
        ui.card(null, items.length > 0 ? table(items, COLUMNS, { key: ({ id }) => id }) : none()),
        cursorPager(view, next),
      ],
      1000,
    ),
  ];
}
