// The build of an instance: its moves, and whether the instance is stranded there.
import { getPage, hasLeader, optional, post, seesValues, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { shorten } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction } from "../components/dialog.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const MOVES_SHOWN = 5;
export const MOVE_TEXT =
  "The current build replays the workflow, and takes it over if the operations match. " +
  "That does not show that the new code understands the results that the old code recorded.";

// The second member of a function's checkpoint says why no worker could continue it.
const BUILDS_OF_INSTANCES = `SELECT i.id, b.state, b.activity,
  (SELECT iif(json_valid(CAST(state AS TEXT)), CAST(state AS TEXT) ->> 1, NULL) FROM pi_checkpoint WHERE instance = i.id)
    AS obstacle
  FROM json_each(?1) AS e CROSS JOIN pi_instance AS i ON i.id = e.value
  JOIN worker_build AS b ON b.job = i.worker_job AND b.build = i.build`;

/**
 * Gives each unfinished instance of a worker job the member `on_old_build`, and `stranded` if its build cannot continue it.
 * @param {Row[]} instances
 */
export async function addBuilds(instances) {
  const ids = instances.filter(({ build, finished_ms }) => build && finished_ms === null).map(({ id }) => id);
  const rows = (ids.length > 0 && (await optional(sql(BUILDS_OF_INSTANCES, JSON.stringify(ids))))) || [];
  const range = { waiting: "secret_missing", brief: true, after: Math.max(...ids) + 1, limit: 1000 };
  const mayLackSecret = hasLeader() && seesValues() && rows.some(({ activity }) => activity === "waking");
  const lacking = mayLackSecret ? await optional(getPage("instances", range)) : undefined;
  for (const { id, state, activity, obstacle } of rows) {
    const stranded =
      (["crashing", "stopped"].includes(activity) && activity) ||
      (lacking?.items.some((row) => row.id === id) && "secret_missing") ||
      (obstacle !== null && "blocked");
    Object.assign(instances.find((row) => row.id === id) ?? {}, { on_old_build: state === "old", stranded });
  }
}

/** One page of instances for `instancesTable`. @param {import("../lib/api.js").Query} query */
export async function loadInstances(query) {
  const page = await getPage("instances", { ...query, brief: true }, ["args"]);
  await addBuilds(page.items);
  return page;
}

/** The last moves, oldest first. @param {Row} instance @returns {Promise<Row[]>} */
export async function loadMoves({ id, build }) {
  const query = { kind: "moved", reverse: true, limit: MOVES_SHOWN };
  return build && seesValues() ? (await getPage(`instances/${id}/history`, query)).items.reverse() : [];
}

/** @param {string} build JOB@NUMBER. */
function addressOf(build) {
  const [job, number] = build.split("@");
  return href(["jobs", job], { tab: "builds", build: number });
}

/** @param {Row} instance @param {Row[]} moves @returns {[string, import("../lib/dom.js").Content][]} */
export function buildFacts({ build, on_old_build }, moves) {
  const describe = (/** @type {Row} */ { detail, time_ms }) =>
    h(
      "div",
      {},
      detail.from ? `Build ${detail.from} → ${detail.build}, ` : `To build ${detail.build}, `,
      ui.time(time_ms),
    );
  return [
    ["Build", build !== null && [ui.link(addressOf(build), build), on_old_build && ui.muted(" (old)")]],
    ["Moves", moves.length > 0 && moves.map(describe)],
  ];
}

/** @type {Record<string, string>} */
const TROUBLES = {
  crashing: "The tasks of its build keep failing",
  stopped: "The job of its build is stopped",
  secret_missing: "Its build lacks a secret",
};

/** Whether `buildNotices` explains why the instance makes no progress. @param {Row} instance */
export const isBuildAtFault = ({ stranded }) => stranded in TROUBLES;

/** @param {Row} instance @param {Row | undefined} waiting A call that waits for a secret. */
export const buildNotices = (instance, waiting) => [
  isBuildAtFault(instance) &&
    ui.notice(
      "bad",
      TROUBLES[instance.stranded],
      instance.stranded === "secret_missing"
        ? waiting?.message
        : `The workflow cannot continue until ${instance.build} runs again.`,
      ui.linkButton("Show the build", null, addressOf(instance.build), "small"),
    ),
  instance.on_old_build &&
    instance.not_moved &&
    ui.notice("waiting", "A newer build could not take it over", h("code", {}, shorten(instance.not_moved, 1000))),
];

/** @param {View} view @param {Row} instance */
export const moveButton = (view, { id, on_old_build }) =>
  on_old_build &&
  ui.changeButton("Move", null, () =>
    confirmAction(view, {
      title: `Move workflow #${id} to the current build?`,
      body: h("p", {}, MOVE_TEXT),
      label: "Move workflow",
      success: "Asked the current build to take it over",
      action: () => post(`instances/${id}/move`),
    }),
  );
