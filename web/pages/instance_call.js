// The panel for one call of an instance: its values, attempts and log.
import { cachedRow, sql, sqlRow } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, duration, elapsed, relative, shorten, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { codeBlock } from "../components/code.js";
import { live, once } from "../components/live.js";
import { stepLogs } from "../components/logs.js";
import * as ui from "../components/widgets.js";
import { callState, waitingReasons } from "./instance_timeline.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const SHOWN_ATTEMPTS = 20;

/** @param {string} id @param {number} ref @param {ReturnType<typeof cachedRow>} values */
async function load(id, ref, values) {
  const [call, events] = await Promise.all([
    sqlRow(
      `This instance has no call ${ref}.`,
      `SELECT ref, process, version, kind, state, error, attempts, node, called_ms, started_ms, returned_ms, due_ms
        FROM pi_call WHERE instance = ?1 AND ref = ?2`,
      id,
      ref,
    ),
    sql(
      `SELECT time_ms, kind, detail FROM pi_history WHERE instance = ?1 AND ref = ?2
        AND kind IN ('attempt_failed', 'attempt_lost', 'call_failed', 'job') ORDER BY seq DESC LIMIT ${SHOWN_ATTEMPTS}`,
      id,
      ref,
    ),
  ]);
  const details = events.map((event) => ({ ...event, ...JSON.parse(event.detail) }));
  return {
    call: Object.assign(call, await values(call.returned_ms)),
    failures: details.filter(({ kind }) => kind !== "job"),
    job: details.find(({ kind }) => kind === "job")?.job,
    reason: call.state === "ready" ? (await waitingReasons(id)).get(ref) : undefined,
  };
}

/** @param {string} title @param {import("../lib/dom.js").Content} content */
const part = (title, content) => h("section", { "data-key": title }, h("h3", {}, title), content);

/** @param {Row} failure */
const attempt = ({ attempt: number, cause, message, time_ms }) =>
  h(
    "li",
    {},
    h("div", {}, h("strong", {}, `Attempt ${number}`), h("span", { class: "chip bad" }, cause), ui.time(time_ms)),
    h("code", {}, shorten(message ?? "", 2000)),
  );

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function render(view, { call, failures, job, reason }) {
  const { ref, process, version, kind, state, args, result, error, attempts, node } = call;
  const { called_ms, started_ms, returned_ms, due_ms } = call;
  const isProcess = kind === "process";
  const open = returned_ms === null && state !== "cancelled";
  return [
    h(
      "header",
      {},
      h("h2", {}, process),
      ui.badge(callState(call)),
      ui.iconButton("Close the call", "close", () => view.set({ call: null })),
    ),
    reason && ui.notice("waiting", capitalize(reason)),
    ui.facts([
      [
        `Call ${ref}`,
        isProcess ? ui.link(href(["definitions", process], { version }), `${process}@${version}`) : capitalize(kind),
      ],
      ["Node", node],
      ["Job", job !== undefined && ui.link(href(["jobs", job]), `#${job}`)],
      ["Attempts", isProcess && attempts],
      ["Called", h("time", { title: timestamp(called_ms) }, timestamp(called_ms).slice(11, 19))],
      ["Waited", attempts === 1 && started_ms !== null && duration(started_ms - called_ms)],
      [
        isProcess ? "Ran" : "Waited",
        (open ? state === "running" : returned_ms !== null) && elapsed(started_ms ?? called_ms, returned_ms),
      ],
      [isProcess ? "Next attempt" : "Ends", open && due_ms !== null && state !== "ready" && relative(due_ms)],
    ]),
    args !== null &&
      args !== "null" &&
      kind !== "sleep" &&
      part(isProcess ? "Arguments" : "Key", codeBlock(args, "json")),
    result !== null && kind !== "sleep" && part(state === "failed" ? "Failure" : "Result", codeBlock(result, "json")),
    error !== null && failures.length === 0 && part("Error", codeBlock(error, "text")),
    failures.length > 0 && part("Failed attempts", h("ul", { class: "attempts" }, failures.map(attempt))),
  ];
}

/** @param {View} view @param {string} id @param {number} ref */
export function callPanel(view, id, ref) {
  const values = cachedRow("SELECT args, result FROM pi_call WHERE instance = ?1 AND ref = ?2", id, ref);
  const isProcess = () => sql("SELECT 1 FROM pi_call WHERE instance = ?1 AND ref = ?2 AND kind = 'process'", id, ref);
  return ui.panel(
    view,
    "call",
    live(
      view,
      () => load(id, ref, values),
      (data) => render(view, data),
      ({ call }) => (call.state === "done" ? 30_000 : 1000),
    ),
    once(view, isProcess, (rows) => rows.length > 0 && part("Log", stepLogs(view, id, ref))),
  );
}
