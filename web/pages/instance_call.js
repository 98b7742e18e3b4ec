// The panel for one call of an instance: its values, attempts and log.
import { ApiError, cached, getPage, optional, seesValues } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, duration, elapsed, relative, timestamp, withoutColors } from "../lib/format.js";
import { href } from "../lib/view.js";
import { codeBlock } from "../components/code.js";
import { live, once } from "../components/live.js";
import { stepLogs } from "../components/logs.js";
import * as ui from "../components/widgets.js";
import { forkDialog } from "./instance_actions.js";
import { explain } from "./instance_actions.js";
import { awaitsStart, hasAttempts, purposeChip } from "./instance_timeline.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const SHOWN_EVENTS = 24;
const FAILURES = ["attempt_failed", "attempt_lost", "call_failed"];

/** @param {number} id @param {number} ref @param {boolean} brief */
async function loadCall(id, ref, brief) {
  const [call] = (await getPage(`instances/${id}/calls`, { after: ref - 1, limit: 1, brief }, ["args", "result"]))
    .items;
  if (call?.ref !== ref) throw new ApiError(404, `This instance has no call ${ref}.`);
  return call;
}

/** The values and the newest events, which can be large. @param {number} id @param {number} ref */
async function loadDetails(id, ref) {
  const [{ args, result }, { items }] = await Promise.all([
    loadCall(id, ref, false),
    getPage(`instances/${id}/history`, { ref, reverse: true, limit: SHOWN_EVENTS }),
  ]);
  /** @type {Row[]} */
  const events = items.map(({ kind, time_ms, detail }) => ({ ...detail, kind, time_ms }));
  return { args, result, events };
}

/** @param {number} id @param {number} ref @param {(stamp: unknown) => ReturnType<typeof loadDetails>} details */
async function load(id, ref, details) {
  const call = await loadCall(id, ref, true);
  // The event that names the job of a call can come without a change of the call.
  const { args, result, events } = await details(
    `${JSON.stringify(call)} ${call.state === "running" && Math.floor(Date.now() / 5000)}`,
  );
  const event = (/** @type {string} */ wanted) => events.find(({ kind }) => kind === wanted);
  Object.assign(call, { args, result });
  return {
    call,
    failures: events.filter(({ kind }) => seesValues() && FAILURES.includes(kind)),
    job: event("job")?.job,
    child: event("child")?.instance,
    purpose: event("call")?.purpose,
    reason: awaitsStart(call) ? (await explain(id)).reasons.get(ref)?.message : undefined,
  };
}

/** @param {string} title @param {import("../lib/dom.js").Content} content */
const part = (title, content) => h("section", { "data-key": title }, h("h3", {}, title), content);

/** @param {Row} failure */
const attempt = ({ attempt: number, cause, message, time_ms }) =>
  h(
    "li",
    {},
    h(
      "div",
      {},
      h("strong", {}, number ? `Attempt ${number}` : "Failed"),
      h("span", { class: "chip bad" }, cause),
      ui.time(time_ms),
    ),
    h("code", {}, withoutColors(message ?? "")),
  );

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function render(view, { call, failures, job, child, purpose, reason }) {
  const { ref, process, version, kind, state, args, result, error, attempts, node } = call;
  const { called_ms, started_ms, returned_ms, due_ms, reused_from: source } = call;
  const attempted = hasAttempts(call) && !source;
  const traceback = state === "failed" ? JSON.parse(result)?.traceback : undefined;
  const open = returned_ms === null && state !== "cancelled";
  return [
    h(
      "header",
      {},
      h("h2", {}, process),
      purposeChip(purpose),
      ui.badge(call.progress),
      ui.iconButton("Close the call", "close", () => view.set({ call: null })),
    ),
    reason && ui.notice("waiting", capitalize(reason)),
    ui.facts([
      [
        `Call ${ref}`,
        kind === "process"
          ? ui.link(href(["definitions", process], { version }), `${process}@${version}`)
          : capitalize(kind),
      ],
      ["Node", node],
      [
        "Reused from",
        source &&
          ui.link(
            href(["workflows", source.instance], { call: source.ref }),
            `#${source.instance}, call ${source.ref}`,
          ),
      ],
      ["Job", job !== undefined && ui.link(href(["jobs", job]), `#${job}`)],
      ["Child", child !== undefined && ui.link(href(["workflows", child]), `#${child}`)],
      ["Attempts", attempted && attempts],
      ["Called", h("time", { title: timestamp(called_ms) }, timestamp(called_ms).slice(11, 19))],
      ["Waited", attempts === 1 && started_ms !== null && duration(started_ms - called_ms)],
      [
        attempted ? "Ran" : "Waited",
        (open ? state === "running" : returned_ms !== null) && elapsed(started_ms ?? called_ms, returned_ms),
      ],
      [attempted ? "Next attempt" : "Ends", open && due_ms !== null && state !== "ready" && relative(due_ms)],
    ]),
    h(
      "div",
      { class: "actions" },
      ui.changeButton("Fork from here", "fork", () => forkDialog(view, call.instance, ref), "small"),
    ),
    args !== "null" && kind !== "sleep" && part(kind === "signal" ? "Key" : "Arguments", codeBlock(args, "json")),
    traceback && part("Traceback", codeBlock(traceback, "text")),
    (result !== "null" || (state === "done" && seesValues())) &&
      kind !== "sleep" &&
      !traceback &&
      part(state === "failed" ? "Failure" : "Result", codeBlock(result, "json")),
    error !== null && failures.length === 0 && part("Error", codeBlock(withoutColors(error), "text")),
    failures.length > 0 && part("Failed attempts", h("ul", { class: "attempts" }, failures.map(attempt))),
  ];
}

/** @param {View} view @param {number} id @param {number} ref */
export function callPanel(view, id, ref) {
  const details = cached(() => loadDetails(id, ref));
  return ui.panel(
    view,
    "call",
    live(
      view,
      () => load(id, ref, details),
      (data) => render(view, data),
      ({ call }) => (call.state === "done" ? 30_000 : 1000),
    ),
    once(
      view,
      () => optional(loadCall(id, ref, true)),
      (call) => call && seesValues() && hasAttempts(call) && !call.reused_from && part("Log", stepLogs(view, id, ref)),
    ),
  );
}
