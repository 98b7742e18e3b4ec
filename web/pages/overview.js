// The overview: the state of the cluster, its capacity, the rate of work, and what needs attention.
import { consistency, getAll, getStatus, namespace, now, seesValues, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, count, duration, plural, sum } from "../lib/format.js";
import { href } from "../lib/view.js";
import { barChart, legend } from "../components/chart.js";
import { live } from "../components/live.js";
import { table } from "../components/table.js";
import { badge, card, changeLink, clip, empty, muted, pageHeader } from "../components/widgets.js";
import { loadActivity, rangeLinks, seriesOf } from "./activity.js";
import { CALL_STATE } from "./instance_timeline.js";
import { deleteNamespaceButton } from "./namespace.js";
import { drainNotices } from "./node.js";
import { problemRow } from "./problems.js";
import { recentKills } from "./usage.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

// Counting reads each row, so it stops here. The page then costs the same beside any backlog.
const COUNTED_MAX = 10_000;
const unfinished = (/** @type {string} */ name) =>
  `(SELECT count(*) FROM (SELECT 1 FROM ${name} WHERE finished_ms IS NULL LIMIT ${COUNTED_MAX + 1}))`;
const atLeast = (/** @type {number} */ total) => (total > COUNTED_MAX ? `${count(COUNTED_MAX)}+` : count(total));

const QUEUED_CALLS = `SELECT ${CALL_STATE} AS state, CASE ${CALL_STATE} WHEN 'running' THEN c.node END AS node,
  count(*) AS total FROM call_queue AS q CROSS JOIN call_entry AS e ON e.queue = q.id
  CROSS JOIN pi_call AS c ON c.instance = e.instance AND c.ref = e.ref
  WHERE q.state = 'active' AND c.kind IN ('process', 'run') GROUP BY 1, 2
  UNION ALL SELECT state, NULL, sum(calls) FROM call_queue WHERE state <> 'active' GROUP BY 1`;

async function loadCluster() {
  const [status, members, nodes, calls, [totals]] = await Promise.all([
    getStatus(),
    getAll("members"),
    getAll("nodes", { limit: 1000, ...consistency() }),
    sql(QUEUED_CALLS),
    sql(`SELECT ${unfinished("pi_instance")} AS instances, ${unfinished("job")} AS jobs`),
  ]);
  const byId = new Map(nodes.map(({ id, cpu, memory, eligible, tasks }) => [id, { cpu, memory, eligible, tasks }]));
  const steps = new Map(calls.map(({ node, total }) => [node, total]));
  for (const member of members) Object.assign(member, byId.get(member.id), { steps: steps.get(member.name) ?? 0 });
  members.sort((a, b) => b.role.localeCompare(a.role) || a.name.localeCompare(b.name, "en", { numeric: true }));
  return { status, members, calls, totals };
}

/** @param {string} label @param {string} value @param {string} detail @param {string} [address] */
const tile = (label, value, detail, address) =>
  h(
    address ? "a" : "div",
    { class: "tile", href: address },
    h("span", {}, label),
    h("b", { title: value }, value),
    muted(detail),
  );

/** @param {Awaited<ReturnType<typeof loadCluster>>} cluster */
function tiles({ status, members, calls, totals }) {
  const present = members.filter(({ state }) => state !== "left");
  const alive = present.filter(({ state }) => state === "alive");
  const running = sum(calls, ({ state, total }) => (state === "running" ? total : 0));
  const waiting = sum(calls, ({ total }) => total) - running;
  const jobs = `${atLeast(totals.jobs)} active job${totals.jobs === 1 ? "" : "s"}`;
  const cores = sum(alive, ({ cpu }) => cpu ?? 0) / 1000;
  return h(
    "div",
    { class: "tiles" },
    tile("Leader", status.leader || "None", `Term ${count(status.term)}`),
    tile(
      "Nodes alive",
      `${alive.length} of ${present.length}`,
      plural(members.filter(({ seat }) => seat === "voter").length, "voter"),
    ),
    tile(
      "Capacity",
      plural(cores, "core"),
      `${bytes(sum(alive, ({ memory }) => memory ?? 0))} of memory`,
      href(["usage"]),
    ),
    tile("Workflows", atLeast(totals.instances), "in progress", href(["workflows"], { state: "running" })),
    tile("Steps running", count(running), `${count(waiting)} waiting`),
    tile("Tasks", count(sum(members, ({ tasks }) => tasks ?? 0)), jobs, href(["jobs"])),
  );
}

/** @param {Row} member */
function memberRole({ name, role, seat, leader, drain, eligible }) {
  const marks = [drain, !drain && eligible === 0 && "ineligible"].filter(Boolean);
  return [
    h("strong", {}, clip(name)),
    leader
      ? h("span", { class: "chip accent" }, "leader")
      : h("span", { class: "chip" }, role === "agent" ? role : seat || role),
    ...marks.map((mark) => h("span", { class: "chip waiting" }, mark)),
  ];
}

/** @param {Row[]} members */
const membersTable = (members) =>
  table(
    members,
    [
      ["Name", memberRole, "narrow"],
      ["State", ({ state }) => badge(state)],
      ["Version", ({ version }) => version || "–", "optional"],
      ["Address", ({ address }) => h("code", {}, address), "optional"],
      ["Datacenter", ({ datacenter }) => clip(datacenter), "optional narrow"],
      [
        "Tags",
        ({ tags }) => Object.entries(tags).map(([k, v]) => h("span", { class: "chip" }, v ? `${k}=${v}` : k)),
        "fill optional",
      ],
      ["Cores", ({ cpu }) => (cpu ? count(cpu / 1000) : "–"), "number roomy"],
      ["Memory", ({ memory }) => (memory ? bytes(memory) : "–"), "number optional"],
      ["Steps", ({ steps }) => count(steps), "number roomy"],
      ["Tasks", ({ tasks }) => count(tasks ?? 0), "number"],
    ],
    { key: ({ id }) => id, address: ({ name }) => href(["usage"], { node: name }) },
  );

/** @param {View} view @param {import("./activity.js").Activity} activity */
function rateCard(view, activity) {
  const { start, step } = activity;
  const series = [
    seriesOf(activity, "completed", "good"),
    seriesOf(activity, "failed", "bad"),
    seriesOf(activity, "cancelled", "neutral"),
  ];
  const total = sum(series, ({ values }) => sum(values, (value) => value));
  const perMinute = (60_000 * total) / Math.max(now() - start, 1);
  const note = `${count(Number(perMinute.toPrecision(perMinute < 10 ? 2 : 3)))} per minute; a bar is ${duration(step)}`;
  return card(
    "Finished workflows",
    [barChart("Finished workflows over time", series, start, step), h("footer", {}, legend(series), muted(note))],
    rangeLinks(view),
  );
}

const PROBLEMS = `SELECT * FROM problem_record WHERE ended_ms IS NULL
  ORDER BY severity, since_ms DESC, kind, subject`;

/**
 * The leader keeps the list, and adds a failed node only after a delay. What keeps this node from following a leader can
 * only come from the node itself.
 * @param {{status: Row, members: Row[]}} cluster @param {Row[]} problems
 */
function problemsCard({ status: { node, ready, problem }, members }, problems) {
  const own = { kind: "node_problem", subject: node, severity: "critical", cause: problem, remedy: "" };
  const kind = "node_unreachable";
  const failed = members
    .filter(({ state }) => state === "failed")
    .filter(({ name }) => !problems.some((one) => one.kind === kind && one.subject === name))
    .map(({ name }) => ({ kind, subject: name, severity: "critical", cause: "the node does not respond", remedy: "" }));
  const all = /** @type {Row[]} */ ([...(problem && !ready ? [own] : []), ...failed, ...problems]);
  const known = all.filter((one) => one.acknowledged_until_ms > now());
  const rows = [...all.filter((one) => !known.includes(one)), ...known].map(problemRow);
  const total = [
    plural(all.length - known.length, "problem"),
    known.length > 0 && `, and ${known.length} acknowledged`,
  ];
  const none = ["", "default"].includes(namespace())
    ? empty("good", "No problems", "All nodes respond, and no work is held up or keeps failing.")
    : empty("good", "No problems in this namespace", "The problems of the cluster are in the namespace default.");
  if (rows.length === 0) return card("Needs attention", none);
  return card("Needs attention", h("div", { class: "problems", tabindex: 0 }, rows), muted(total));
}

/** @param {View} view */
export function overviewPage(view) {
  const load = () => Promise.all([loadCluster(), loadActivity(view, false), sql(PROBLEMS)]);
  return [
    pageHeader("Overview", {
      actions: [deleteNamespaceButton(view), changeLink("Start workflow", href(["start"]), "primary")],
    }),
    ...(seesValues() ? [recentKills(view)] : []),
    drainNotices(view),
    live(view, load, ([cluster, rate, problems]) => [
      tiles(cluster),
      problems.length > 0
        ? [problemsCard(cluster, problems), rateCard(view, rate)]
        : h("div", { class: "columns wide-first" }, rateCard(view, rate), problemsCard(cluster, problems)),
      card("Nodes", membersTable(cluster.members)),
    ]),
  ];
}
