// The services of each project with its actions, and the routes and networks that lead to jobs.
import { consistency, getAll, path, post, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, timestamp } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction, field } from "../components/dialog.js";
import { live } from "../components/live.js";
import { table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const ROWS_MAX = 1000;

const ROUTES = `
  SELECT host, path, job AS name, job_id AS id, port_name, redirect,
    (SELECT count(*) FROM endpoint AS e WHERE e.job = r.job AND e.port_name = r.port_name) AS healthy
  FROM route AS r ORDER BY host, path, id`;
const MEMBERS = `
  SELECT network, job AS name, address,
    (SELECT min(id) FROM job WHERE name = s.job AND finished_ms IS NULL) AS id
  FROM network_service AS s ORDER BY network, name`;

/** @param {Row} row */
const jobLink = ({ id, name }) => ui.link(href(["jobs", id]), ui.clip(name));

/** One card for each value of a column. @param {Row[]} rows @param {string} column @param {(rows: Row[]) => Node} body */
const cardsBy = (rows, column, body) =>
  [...new Set(rows.map((row) => row[column]))].map((name) =>
    ui.card(name, body(rows.filter((row) => row[column] === name))),
  );

/**
 * @param {string} title @param {string} statement @param {(rows: Row[]) => Node | Node[]} content
 * @param {() => Node} none
 */
const listPage = (title, statement, content, none) => (/** @type {View} */ view) => [
  ui.pageHeader(title),
  live(
    view,
    () => sql(`${statement} LIMIT ${ROWS_MAX + 1}`),
    (rows) => [
      rows.length > ROWS_MAX &&
        ui.notice("waiting", `Only the first ${count(ROWS_MAX)} rows are shown`, "The SQL page can list the others."),
      rows.length > 0 ? content(rows.slice(0, ROWS_MAX)) : ui.card(null, none()),
    ],
  ),
];

/** @param {Row} response */
function planText({ plan }) {
  const lines = ["definition", "job", "volume", "route", "port"].flatMap((kind) =>
    plan[`${kind}s`].map((/** @type {Row} */ row) =>
      `${row.kind ?? row.type ?? kind} ${row.name}: ${row.change}\n${row.diff ?? ""}`.trimEnd(),
    ),
  );
  return [...plan.refusals, ...lines].join("\n") || "No changes";
}

/**
 * @param {View} view @param {Row} project @param {Row[]} earlier
 * @param {(action: string, body: object, query: {}) => Promise<Row>} send
 */
function revertDialog(view, { name, revision, isApplied }, earlier, send) {
  const options = earlier.map((row) =>
    h(
      "option",
      { value: row.revision },
      `${row.revision}: ${[row.action, timestamp(row.time_ms), row.outcome, row.message].filter(Boolean).join(", ")}`,
    ),
  );
  const select = h("select", {}, h("option", { value: "" }, "The last good one"), options);
  const choice = () => (select.value ? { revision: Number(select.value) } : {});
  const volumes = h("input", { type: "text" });
  const abandoned = () => (volumes.value ? { abandon_volumes: volumes.value.replaceAll(" ", "") } : {});
  const preview = h("pre", { role: "status", tabindex: 0 });
  let requests = 0;
  const showPlan = async () => {
    const [asked, query] = [++requests, { dry_run: true, ...abandoned() }];
    const text = await send("revert", choice(), query).then(planText, (error) => error.message);
    if (requests === asked) preview.textContent = text;
  };
  if (isApplied) {
    select.addEventListener("change", showPlan);
    volumes.addEventListener("input", showPlan);
    showPlan();
  }
  const hint = `It is at revision ${revision} now. Secrets and volumes stay as they are.`;
  confirmAction(view, {
    title: `Revert ${name}`,
    body: h(
      "div",
      {},
      field("Revision", select, hint),
      isApplied && preview,
      isApplied &&
        field(
          "Volumes to abandon",
          volumes,
          "Those that jobs may leave behind, separated by commas. They keep their data.",
        ),
    ),
    label: "Revert project",
    success: `Reverting ${name}`,
    action: async () => {
      const { diagnostics } = await send("revert", choice(), abandoned());
      return { warning: diagnostics.map((/** @type {Row} */ { message }) => message).join("; ") };
    },
  });
}

/**
 * Offers to finish a revert without the batch jobs that have failed in it. The present revision has the reverted files.
 * @param {View} view @param {Row} project
 */
function skipOffer(view, { name, kind, revision, revisions, services }) {
  const skip = /** @type {Row[]} */ (services)
    .filter(
      (job) => job.type === "batch" && job.step === "done" && !job.skipped && ["failed", "stopped"].includes(job.state),
    )
    .map((job) => job.name);
  if (kind !== "apply" || revisions.at(-1)?.action !== "revert" || skip.length === 0) return null;
  const names = skip.join(", ");
  const confirm = () =>
    confirmAction(view, {
      title: `Revert ${name} without ${names}`,
      body: h(
        "p",
        {},
        `Revision ${revision} is rolled out as if ${names} had completed. It must work with the data as it is now.`,
      ),
      label: "Skip and revert",
      success: `Reverting ${name}`,
      action: () =>
        post(path`projects/${name}/apply/revert`, JSON.stringify({ revision, skip }), { expected: revision }),
    });
  return ui.changeButton(`Skip ${names}`, "revert", confirm, "small");
}

/**
 * Each request names the revision that was shown, so it cannot act on a later one.
 * @param {View} view @param {Row} project
 */
function projectActions(view, project) {
  const { name, kind, revision, revisions, services } = project;
  const isApplied = kind === "apply";
  const base = isApplied ? path`projects/${name}/apply` : path`projects/${name}`;
  /** @param {string} action @param {object} [body] */
  const send = (action, body = {}, query = {}) =>
    post(`${base}/${action}`, JSON.stringify(body), { expected: revision, ...query });
  /** @type {Row[]} */
  const earlier = revisions.filter((/** @type {Row} */ row) => row.revision < revision).reverse();
  const restart = () =>
    confirmAction(view, {
      title: `Restart ${name}`,
      body: h("p", {}, "The tasks of all services are replaced, in the order of their dependencies."),
      label: "Restart project",
      success: `Restarting ${name}`,
      action: () => send("restart"),
    });
  const start = () =>
    confirmAction(view, {
      title: `Start ${name}`,
      body: h("p", {}, "The stopped services are started, in the order of their dependencies."),
      label: "Start project",
      success: `Starting ${name}`,
      action: () => send("start"),
    });
  const hasStopped = services.some((/** @type {Row} */ { state }) => state === "stopped");
  const revert = () => revertDialog(view, { name, revision, isApplied }, earlier, send);
  const down = () =>
    confirmAction(view, {
      title: `Take ${name} down`,
      body: h("p", {}, "All services are stopped and removed. Volumes are kept."),
      label: "Take project down",
      success: `Taking ${name} down`,
      danger: true,
      action: () => send("down"),
    });
  return h(
    "div",
    { class: "actions" },
    !isApplied && hasStopped && ui.changeButton("Start", "play", start, "small"),
    !isApplied && ui.changeButton("Restart", "retry", restart, "small"),
    skipOffer(view, project),
    earlier.length > 0 && ui.changeButton("Revert", "revert", revert, "small"),
    !isApplied && ui.changeButton("Down", "stop", down, "small danger"),
  );
}

/** @param {Row} service */
const healthOf = ({ health, problem, step, skipped }) =>
  skipped ? "skipped" : !problem && ["waiting", "blocked"].includes(step) ? step : (health ?? "expired");

/** Why its step is blocked, or else the leader's verdict, unless all is well. @param {Row} service */
function noteOf({ reason, state, error, skipped, verdict, verdict_cause, verdict_reason }) {
  if (!reason && state === "failed" && !skipped) return error;
  if (reason || verdict_cause === "complete" || !verdict_reason) return reason;
  return verdict_reason.startsWith(`${verdict}: `) ? verdict_reason : `${verdict} (${verdict_reason})`;
}

/** A project has the badge of each problem that one of its services has. @param {Row[]} services */
const projectBadges = (services) =>
  [...new Set(services.filter(({ problem, skipped }) => problem && !skipped).map(healthOf))].flatMap((word) => [
    " ",
    ui.badge(word),
  ]);

/** @param {Row[]} services */
const servicesTable = (services) =>
  table(
    services,
    [
      ["Service", ({ service }) => ui.clip(service), "narrow"],
      ["State", (service) => ui.badge(healthOf(service))],
      ["Type", ({ type }) => type && h("span", { class: "chip" }, type), "optional"],
      [
        "Job",
        (service) => h("span", { class: "whole" }, [service.name, noteOf(service)].filter(Boolean).join(": ")),
        "fill wide wrap",
      ],
      ["Wanted", ({ wanted_version }) => wanted_version && `v${wanted_version}`, "number"],
      [
        "Running",
        ({ running_versions }) => running_versions.map((/** @type {number} */ n) => `v${n}`).join(", "),
        "number",
      ],
      ["Tasks", ({ running }) => count(running), "number"],
    ],
    { key: ({ id, name }) => id ?? name, address: ({ id }) => (id === null ? "" : href(["jobs", id])) },
  );

/** The newest revision, which opens into all that are kept. @param {Row[]} revisions */
function revisionList(revisions) {
  const rows = [...revisions].reverse();
  const { revision, outcome, message } = rows[0];
  return h(
    "details",
    { class: "revisions" },
    h("summary", { class: "whole" }, [`Revision ${revision}`, outcome, message].filter(Boolean).join(" · ")),
    table(rows, [
      ["Revision", (row) => `${row.revision}: ${row.action}`],
      ["Outcome", (row) => row.outcome],
      ["Message", (row) => h("span", { class: "whole" }, row.message), "fill wrap"],
      ["Time", (row) => timestamp(row.time_ms), "optional"],
    ]),
  );
}

/** @param {Row[]} definitions */
const definitionsTable = (definitions) =>
  table(
    definitions,
    [
      ["Definition", ({ name }) => ui.clip(name), "fill"],
      ["Kind", ({ kind }) => h("span", { class: "chip" }, kind)],
      ["Version", ({ version }) => count(version), "number"],
    ],
    { key: ({ name }) => name, address: ({ name }) => href(["definitions", name]) },
  );

/** @param {View} view */
export const projectsPage = (view) => [
  ui.pageHeader("Projects"),
  live(
    view,
    () => getAll("projects", consistency()),
    (projects) =>
      projects.length > 0
        ? projects.map((project) =>
            ui.card(
              [project.name, projectBadges(project.services)],
              [
                project.revisions.length > 0 && revisionList(project.revisions),
                project.services.length > 0 && servicesTable(project.services),
                project.definitions.length > 0 && definitionsTable(project.definitions),
              ],
              projectActions(view, project),
            ),
          )
        : ui.card(null, ui.empty("project", "No project is running", ui.command("clusterctl compose up"))),
  ),
];

export const routesPage = listPage(
  "Routes",
  ROUTES,
  (rows) =>
    ui.card(
      null,
      table(rows, [
        ["Host", ({ host }) => (host ? ui.clip(host) : ui.muted("any")), "narrow"],
        ["Path", ({ path }) => path || "/", "fill"],
        ["Job", jobLink, "narrow"],
        ["Port", ({ port_name, redirect }) => ui.clip(port_name ?? `redirect to ${redirect}`), "optional"],
        ["Healthy tasks", ({ healthy }) => count(healthy), "number"],
      ]),
    ),
  () => ui.empty("route", "No job has a route", ui.command('route = {host: "shop.example.com", port: "http"}')),
);

export const networksPage = listPage(
  "Networks",
  MEMBERS,
  (rows) =>
    cardsBy(rows, "network", (members) =>
      table(members, [
        ["Job", jobLink, "fill"],
        ["Address", ({ address }) => h("code", {}, address), "number"],
      ]),
    ),
  () => ui.empty("network", "No job is in a network", ui.command('network = "shop"')),
);
