// One job: its rollout, tasks and their logs, or the runs of a schedule, and the actions that change it.
import { getPage, getRow, optional, path, post, seesValues, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { settingsOf } from "../lib/flow.js";
import { capitalize, count, elapsed, plural, timestamp, withoutColors } from "../lib/format.js";
import { href, navigate } from "../lib/view.js";
import { codeBlock } from "../components/code.js";
import { confirmAction, field } from "../components/dialog.js";
import { addressed, dependent, live, once } from "../components/live.js";
import * as ui from "../components/widgets.js";
import { cursorPager } from "../components/table.js";
import { loadDefinition } from "./definitions.js";
import { buildNotices, buildPanel, builds, loadBuilds } from "./job_builds.js";
import { taskPanel, tasks } from "./job_tasks.js";
import { jobsTable, loadJobs, taskProgress } from "./jobs.js";
import { whyWaiting } from "./node.js";
import { problemRow } from "./problems.js";
import { loadSchedule, pauseButton, scheduleButtons, skippedTimes } from "./schedules.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PROBLEM = "SELECT * FROM problem_record WHERE ended_ms IS NULL AND kind = ? AND subject = ?";
/** A job's `health` does not tell whether it is paused, because a problem takes precedence there. */
const PAUSE = "SELECT 1 FROM schedule WHERE job = ? AND paused";
const PROJECT = "SELECT 1 FROM job_setting WHERE name = ? AND version = ? AND setting = 'project.name'";

/** Only an active batch job that is not a workflow's step can be paused or get another priority. @param {Row} job */
const isSteerable = ({ type, instance, finished_ms }) => type === "batch" && instance === null && finished_ms === null;

/** The API decides which job a name means. @param {string | number} word An id or a name. @returns {Promise<Row>} */
async function loadJob(word) {
  const job = await getRow(`There is no job ${word}.`, path`jobs/${word}`, {}, ["args"]);
  // Only a personal job has a label, and it has no definition.
  return job.label ? job : { ...job, source: (await loadDefinition(job.name, job.version)).source };
}

/** @param {number} id */
async function load(id) {
  const job = await loadJob(id);
  const active = job.finished_ms === null;
  const short = active && job.type !== "periodic" && job.running + job.completed < job.count;
  const [rollout, schedule, waiting, buildRows, problems, pauses, runs, projects] = await Promise.all([
    active && ["service", "system", "worker"].includes(job.type)
      ? optional(getRow("", `jobs/${id}/rollout`))
      : undefined,
    active && job.type === "periodic" ? loadSchedule(job) : undefined,
    short || (active && job.type === "service") ? whyWaiting(id) : undefined,
    seesValues() ? loadBuilds(job) : [],
    job.problem ? sql(PROBLEM, job.problem, job.name) : [],
    isSteerable(job) ? optional(sql(PAUSE, id)) : undefined,
    active && job.type === "periodic" ? getPage("jobs", { parent: id, active: true }) : undefined,
    !active && seesValues() ? sql(PROJECT, job.name, job.version) : [],
  ]);
  const paused = Boolean(schedule?.paused || pauses?.length);
  const isOfProject = projects.length > 0;
  return { job, rollout, schedule, waiting, buildRows, problems, paused, runs: runs?.items ?? [], isOfProject };
}

/** @param {View} view @param {Row} job */
function scaleDialog(view, { id, name, count: current }) {
  const input = h("input", { type: "number", min: 0, step: 1, required: true, value: current });
  confirmAction(view, {
    title: `Scale ${name}`,
    body: field(
      "Number of tasks",
      input,
      `It has ${plural(current, "task")} now. Those that remain are not restarted, except in a task group.`,
    ),
    label: "Scale job",
    success: `Scaling ${name}`,
    action: () => post(`jobs/${id}/scale`, JSON.stringify({ count: input.valueAsNumber })),
  });
}

/** @param {View} view @param {Row} job */
function priorityDialog(view, { id, name, label, priority }) {
  const input = h("input", { type: "number", min: 1, max: 100, step: 1, required: true, value: priority });
  confirmAction(view, {
    title: `Change the priority of ${label ?? name}`,
    body: field("Priority", input, "From 1 to 100. It applies to the waiting and the running tasks."),
    label: "Set priority",
    success: `Changed the priority of ${label ?? name}`,
    action: () => post(`jobs/${id}/priority`, JSON.stringify({ priority: input.valueAsNumber })),
  });
}

/** @param {View} view @param {Row} job @param {Row[]} buildRows */
function revertDialog(view, { id, name, version }, buildRows) {
  const current = buildRows.find(({ state, build }) => state === "current" && build === version);
  const input = h("input", { type: "number", min: 1, step: 1, placeholder: "The last good one" });
  confirmAction(view, {
    title: `Revert ${name}`,
    body: [
      field("Version", input, `It is at version ${version} now. Tasks are replaced as in any update.`),
      current?.move === "never" &&
        h(
          "p",
          {},
          `Build ${version} keeps its ${plural(current.instances, "unfinished workflow")} until you move them.`,
        ),
    ],
    label: "Revert job",
    success: `Reverting ${name}`,
    action: () => post(`jobs/${id}/revert`, JSON.stringify(input.value ? { version: input.valueAsNumber } : {})),
  });
}

/** @param {View} view @param {Row} job */
function startDialog(view, { id, name, version }) {
  confirmAction(view, {
    title: `Start ${name}?`,
    body: h("p", {}, `A new job runs version ${version} again, with the same arguments and number of tasks.`),
    label: "Start job",
    success: `Starting ${name}`,
    action: async () => {
      const started = await post(`jobs/${id}/start`);
      navigate(href(["jobs", started.id]));
      return { warning: started.change === "unchanged" ? `${name} was already active` : started.diagnostics };
    },
  });
}

/** @param {View} view @param {Row} job */
function retryDialog(view, job) {
  const { id, version, count: wanted, completed } = job;
  const name = job.label ?? job.name;
  confirmAction(view, {
    title: `Retry ${name}?`,
    body: h(
      "p",
      {},
      `A new job runs the ${plural(wanted - completed, "task")} that did not complete, with version ${version}.`,
    ),
    label: "Retry job",
    success: `Retrying ${name}`,
    action: async () => {
      const started = await post(`jobs/${id}/retry`);
      navigate(href(["jobs", started.id]));
      return { warning: started.diagnostics };
    },
  });
}

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function actions(view, { job, rollout, schedule, buildRows, paused, runs, isOfProject }) {
  const { id, type, version, state, finished_ms } = job;
  const name = job.label ?? job.name;
  const isStartable = job.parent === null && job.instance === null && !job.label;
  const isRetriable = type === "batch" && job.instance === null && job.completed < job.count;
  if (isOfProject) return null; // Once such a job has ended, only its project can start it again.
  if (finished_ms !== null)
    return [
      isRetriable && ui.changeButton("Retry", "retry", () => retryDialog(view, job)),
      isStartable && ui.changeButton("Start", "play", () => startDialog(view, job), "primary"),
    ];
  if (state === "stopping") return null;
  /** @param {string} verb @param {string} text @param {string} success */
  const ask = (verb, text, success) => () =>
    confirmAction(view, {
      title: `${capitalize(verb)} ${name}?`,
      body: h("p", {}, text),
      label: `${capitalize(verb)} job`,
      danger: verb === "stop",
      success: `${success} ${name}`,
      action: () => post(path`jobs/${id}/${verb}`),
    });
  const named = runs.length > 0 ? `: ${runs.map((run) => `#${run.id}`).join(", ")}` : "";
  const stopText =
    type === "periodic"
      ? `No more runs are started, and any run in progress is stopped${named}. Pause lets such runs finish.`
      : "All of its tasks are stopped.";
  return [
    ...scheduleButtons(view, job, schedule),
    isSteerable(job) && pauseButton(view, job, paused, paused ? "primary" : ""),
    isSteerable(job) && ui.changeButton("Priority", "scale", () => priorityDialog(view, job)),
    rollout?.state === "paused" &&
      ui.changeButton(
        "Promote",
        "good",
        ask("promote", "The remaining tasks are updated to the version of the canaries.", "Promoted"),
        "primary",
      ),
    type === "service" && ui.changeButton("Scale", "scale", () => scaleDialog(view, job)),
    rollout &&
      ui.changeButton("Restart", "retry", ask("restart", "Its tasks are replaced as in an update.", "Restarting")),
    rollout &&
      (version > 1 || rollout.previous_version !== null) &&
      ui.changeButton("Revert", "revert", () => revertDialog(view, job, buildRows)),
    ui.changeButton("Stop", "stop", ask("stop", stopText, "Stopping"), "danger"),
  ];
}

/** @param {Row} job @param {Row} rollout */
function rolloutCard(
  job,
  { kind, state, version, previous_version, reason, started_ms, finished_ms, desired, updated, healthy, outdated },
) {
  const change =
    previous_version === null || kind === "restart" ? `Version ${version}` : `Version ${previous_version} → ${version}`;
  const label = `${count(healthy)} of ${plural(desired, "task")} of version ${job.version} healthy`;
  const body = h(
    "div",
    { class: "padded stack rollout" },
    ui.facts([
      [capitalize(kind), change],
      ["Started", ui.time(started_ms)],
      ["Duration", elapsed(started_ms, finished_ms)],
      ["Updated", `${count(updated)} of ${count(desired)}`],
      ["Healthy", count(healthy)],
      ["Outdated", count(outdated)],
    ]),
    ui.meter(
      [
        ["good", healthy],
        [state === "failed" ? "bad" : "active", Math.max(0, updated - healthy)],
      ],
      desired,
      label,
    ),
    reason && h("p", { class: `state ${ui.toneOf(state)}` }, capitalize(reason)),
  );
  return ui.card("Rollout", body, ui.badge(state));
}

/** @param {View} view @param {Awaited<ReturnType<typeof load>>} data */
function summary(view, data) {
  const { job, rollout, schedule, waiting, buildRows, problems, paused } = data;
  const { id, name, version, type, state, error, parent, instance, ref, submitted_ms, started_ms, finished_ms } = job;
  const periodic = type === "periodic";
  const usage = ui.linkButton("Show usage", "gauge", href(["usage"], { job: job.label ? `${name}#${id}` : name }));
  const settings = settingsOf(job.source ?? "");
  /** @type {[string, string]} */
  const list = periodic && seesValues() ? ["Schedules", href(["schedules"])] : ["Jobs", href(["jobs"])];
  return [
    ui.pageHeader(`${job.label ?? name} #${id}`, {
      parent: list,
      beside: ui.badge(paused ? "paused" : (job.health ?? state)),
      actions: seesValues() && [
        usage,
        ui.linkButton("Logs", "search", href(["logs"], { job: parent || job.label ? id : name })),
        actions(view, data),
      ],
    }),
    ui.facts([
      ["Definition", !job.label && ui.link(href(["definitions", name], { version }), `${name}@${version}`)],
      ["Owner", job.owner],
      ["Type", capitalize(type)],
      ["Priority", job.priority],
      ["Verdict", job.verdict && capitalize(job.verdict)],
      [
        "Schedule",
        periodic && seesValues() && [h("code", {}, settings.get("schedule")), ` ${settings.get("timezone") ?? "UTC"}`],
      ],
      ["Next run", job.next_ms !== null && finished_ms === null && !schedule?.paused && ui.time(job.next_ms)],
      ["Queued runs", schedule?.queued > 0 && count(schedule?.queued)],
      ["Run of", type !== "build" && parent !== null && ui.link(href(["jobs", parent]), `schedule #${parent}`)],
      ["Build of", type === "build" && ui.link(href(["jobs", parent]), `worker job #${parent}`)],
      ["Workflow", instance !== null && ui.link(href(["workflows", instance], { call: ref }), `#${instance}`)],
      ["Submitted", timestamp(submitted_ms).slice(0, 19)],
      ["Duration", !periodic && started_ms !== null && elapsed(started_ms, finished_ms)],
      ["Tasks", !periodic && taskProgress(job)],
      ["Failed attempts", job.failed > 0 && count(job.failed)],
      ["Lost attempts", job.lost > 0 && count(job.lost)],
    ]),
    error &&
      ui.notice(
        "bad",
        state === "failed" ? "The job failed" : "The job has a problem",
        h("code", {}, withoutColors(error)),
      ),
    job.verdict_reason &&
      job.verdict_cause !== "complete" &&
      ui.notice(job.verdict === "failed" ? "bad" : "waiting", `Verdict: ${job.verdict}`, job.verdict_reason),
    problems.length > 0 && ui.card(null, problems.map(problemRow)),
    buildNotices(view, buildRows),
    (waiting?.waiting > 0 || waiting?.reason) &&
      ui.notice(
        "waiting",
        waiting?.waiting > 0 ? `${plural(waiting?.waiting, "task")} waiting` : "The job is waiting",
        paused ? "The job is paused. Its running tasks go on." : capitalize(waiting?.why ?? ""),
      ),
    rollout && !(rollout.kind === "start" && rollout.state === "completed") && rolloutCard(job, rollout),
  ];
}

/** @param {View} view @param {Row} job */
function tab(view, { id, type }) {
  if (view.get("tab") === "definition")
    return live(
      view,
      () => loadJob(id),
      ({ source, args }) => [
        args !== "null" && args !== "{}" && ui.card("Arguments", codeBlock(args, "json")),
        ui.card(null, codeBlock(source ?? "", "source")),
      ],
      10_000,
    );
  if (view.get("tab") === "builds" && seesValues()) return builds(view, id);
  if (type !== "periodic") return tasks(view, id);
  if (view.get("tab") === "skipped") return skippedTimes(view, id);
  return live(
    view,
    () => loadJobs(view, { parent: id }),
    ({ items: jobs, next }) => [
      ui.card(null, jobs.length > 0 ? jobsTable(jobs) : ui.empty("calendar", "No run has started yet")),
      cursorPager(view, next),
    ],
  );
}

/** @param {View} view @param {string} id */
export function jobPage(view, id) {
  return once(
    view,
    () => loadJob(id),
    (job) => {
      /** @type {[string, string][]} */
      const tabs = [["", job.type === "periodic" ? "Runs" : "Tasks"]];
      if (!job.label && seesValues()) tabs.push(["definition", "Definition"]);
      if (job.type === "periodic") tabs.splice(1, 0, ["skipped", "Skipped times"]);
      if (job.type === "worker" && seesValues()) tabs.splice(1, 0, ["builds", "Builds"]);
      return [
        live(
          view,
          () => load(job.id),
          (data) => summary(view, data),
          ({ job }) => (job.finished_ms === null ? 1000 : 30_000),
        ),
        addressed(view, () => ui.choiceLinks(view, "tabs", "tab", tabs, ["after", "task", "build", "stream"])),
        dependent(view, ["tab"], (child) => tab(child, job)),
        dependent(
          view,
          ["task"],
          (child) => child.number("task") > 0 && taskPanel(child, job.id, child.number("task")),
        ),
        dependent(
          view,
          ["build"],
          (child) => child.number("build") > 0 && seesValues() && buildPanel(child, job.id, child.number("build")),
        ),
      ];
    },
  );
}
