// The steps of an instance that have failed or wait, with their whole reasons. They come first on its page.
import { sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, plural, withoutColors } from "../lib/format.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";
import { argumentValues, CALL_STATE } from "./instance_timeline.js";

/** @typedef {import("../lib/api.js").Row} Row */

const GROUPS_SHOWN = 5;
/** Steps with the same process, state and error are one row, which has the columns of the first of them. */
const GROUPS = `SELECT min(ref) AS ref, process, ${CALL_STATE} AS now, error, count(*) AS calls,
    iif(length(args) <= 10000, args, 'null') AS args
  FROM pi_call AS c WHERE instance = ?1 AND kind IN ('process', 'run') AND now IN (SELECT value FROM json_each(?2))
  GROUP BY process, now, error ORDER BY 1 LIMIT ${GROUPS_SHOWN + 1}`;

/** @param {number} id @param {Row[]} progress The number of calls in each state. */
export function loadAttention(id, progress) {
  const load = (/** @type {string} */ kind, /** @type {string[]} */ states) =>
    progress.some((row) => row.progress === kind) ? sql(GROUPS, id, JSON.stringify(states)) : [];
  return Promise.all([load("failed", ["failed"]), load("waiting", ["ready", "backoff"])]);
}

/** @param {import("../lib/view.js").View} view @param {Row[][]} groups @param {Map<number, Row>} [reasons] */
export function attention(view, [failed, waiting], reasons) {
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    [
      "Step",
      ({ ref, process, calls }) => [
        ui.link(view.link({ call: ref }), ui.clip(process)),
        calls > 1 && ui.muted(` and ${count(calls - 1)} more`),
      ],
    ],
    ["Arguments", ({ args }) => argumentValues(args), "note optional"],
    [
      "Reason",
      ({ ref, error }) => withoutColors([reasons?.get(ref)?.message, error].filter(Boolean).join("\n")),
      "reason",
    ],
  ];
  /** @param {string} title @param {string} state @param {Row[]} rows */
  const card = (title, state, rows) =>
    rows.length > 0 &&
    h(
      "div",
      { class: "attention", "data-key": state },
      ui.card(
        title,
        table(rows.slice(0, GROUPS_SHOWN), columns),
        rows.length > GROUPS_SHOWN &&
          ui.link(view.link({ tab: null, page: null, state }), `The first ${plural(GROUPS_SHOWN, "reason")}; show all`),
      ),
    );
  return [card("Failed steps", "failed", failed), card("Waiting steps", "waiting", waiting)];
}
