// The backups in the repository, the state of their schedule, and how each volume is saved.
import { consistency, get, getPage, post } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, count } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction } from "../components/dialog.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

/** @type {import("../components/table.js").Column[]} */
const BACKUP_COLUMNS = [
  ["Backup", ({ id }) => h("code", {}, id)],
  ["State", ({ state }) => ui.badge(state), "fill"],
  ["Volumes", ({ volumes }) => count(volumes), "number"],
  ["Possibly inconsistent", (backup) => count(backup.possibly_inconsistent), "number optional"],
  ["Taken", ({ time_ms }) => ui.time(time_ms), "number optional"],
];

/** @type {import("../components/table.js").Column[]} */
const VOLUME_COLUMNS = [
  ["Volume", ({ job, name, task }) => [ui.clip(`${job}/${name}`), ui.muted(`.${task}`)], "narrow"],
  ["Method", ({ method }) => capitalize(method)],
  ["Warning", ({ warning }) => warning && h("span", { class: "state bad", title: warning }, warning), "fill"],
  ["Node", ({ node }) => ui.clip(node), "optional"],
];

/** @param {View} view @param {Row} status */
function scheduleCard(view, status) {
  /** @param {string} label @param {"play" | "search"} icon @param {string} route @param {string} effect */
  const action = (label, icon, route, effect) =>
    ui.changeButton(label, icon, () =>
      confirmAction(view, {
        title: `${label}?`,
        body: h("p", {}, effect),
        label: "Start",
        success: "Started the job. This page will show its outcome.",
        action: () => post(route),
      }),
    );
  const run = (/** @type {number} */ id, /** @type {string} */ state) => ui.link(href(["jobs", id]), ui.badge(state));
  return ui.card(
    ui.link(href(["jobs", status.job]), "Schedule"),
    h(
      "div",
      { class: "padded" },
      ui.facts([
        ["Next run", status.paused ? ui.badge("paused") : ui.time(status.next_ms)],
        ["Current run", status.current_run && run(status.current_run, "running")],
        ["Last run", status.last_run && [run(status.last_run, status.last_state), " ", ui.time(status.last_ms)]],
        [
          "Last verification",
          status.failed_verification
            ? [run(status.failed_verification, "failed"), " ", ui.time(status.verification_failed_ms)]
            : ui.time(status.verified_ms),
        ],
      ]),
    ),
    h(
      "div",
      { class: "actions" },
      action("Back up now", "play", "backups", "Services with the method stop are stopped briefly."),
      action("Verify", "search", "backups/verify", "This downloads all data in the repository."),
    ),
  );
}

/** @param {View} view */
export function backupsPage(view) {
  const load = () =>
    Promise.all([
      get("backups/status", consistency()),
      getPage("backups", { after: view.get("after") }),
      get("backups/volumes", consistency()),
    ]);
  const setUp = ui.command("clusterctl backup configure --help");
  return [
    ui.pageHeader("Backups"),
    live(view, load, ([status, backups, volumes]) => [
      status.damage !== null && ui.notice("bad", "The repository is damaged", status.damage),
      status.failed_verification !== null &&
        ui.notice("bad", "The last verification has failed", status.verification_error),
      status.last_state === "failed" && ui.notice("bad", "The last run has failed", status.last_error),
      status.job === null
        ? ui.card(null, ui.empty("backup", "No backups are scheduled", "They go to a restic repository.", setUp))
        : scheduleCard(view, status),
      volumes.items.length > 0 && ui.card("Volumes", table(volumes.items, VOLUME_COLUMNS)),
      backups.items.length > 0 && ui.card("In the repository", table(backups.items, BACKUP_COLUMNS)),
      cursorPager(view, backups.next),
    ]),
  ];
}
