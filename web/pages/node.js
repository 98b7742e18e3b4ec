// What a node still holds, why its drain waits, and the button that drains it.
import { get, hasLeader, isAdmin, optional, path, post, sql } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize } from "../lib/format.js";
import { href } from "../lib/view.js";
import { confirmAction, field } from "../components/dialog.js";
import { live } from "../components/live.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const DRAINING_SERVICES = `SELECT DISTINCT j.id, j.name, n.name AS node FROM node AS n
  CROSS JOIN allocation AS a ON a.node = n.id AND a.finished_ms IS NULL CROSS JOIN job AS j ON j.id = a.job
  WHERE n.drain = 'draining' AND j.type = 'service' AND ? IN ('', n.name) ORDER BY n.name, j.name`;

/** Only the leader knows why the tasks of a job wait. @param {number} job @returns {Promise<Row | undefined>} */
export const whyWaiting = async (job) => (hasLeader() ? optional(get(`jobs/${job}/explain`)) : undefined);

/** Says what each service on a draining node waits for, as `clusterctl node drain` does. @param {View} view */
export function drainNotices(view, name = "") {
  const explain = async (/** @type {Row} */ row) => ({ ...row, ...(await whyWaiting(row.id)) });
  // The rest of the page reports a node that does not respond.
  const load = () =>
    sql(DRAINING_SERVICES, name)
      .then((rows) => Promise.all(rows.map(explain)))
      .catch(() => []);
  const notice = (/** @type {Row} */ { id, name, node, reason, waiting, in_backoff, why }) =>
    Boolean(reason || waiting > in_backoff) &&
    ui.notice("waiting", [`The drain of ${node} waits for `, ui.link(href(["jobs", id]), name)], capitalize(why));
  const element = live(view, load, (rows) => rows.map(notice));
  element.classList.add("if-any");
  return element;
}

/** @param {any[]} items @param {(item: any) => string | HTMLElement} show */
const list = (items, show) => (items.length > 0 ? items.map((item, i) => [i > 0 && ", ", show(item)]) : "None");

/** @param {Row} volume */
const moveCommand = ({ job, name, task }) =>
  ui.command(`clusterctl volume move ${job} ${name} --task ${task} --node OTHER`);

/** @param {View} view @param {Row} node */
function askToDrain(view, { name, volumes }) {
  const deadline = h("input", { placeholder: "1h" });
  confirmAction(view, {
    title: `Drain ${name}?`,
    body: [
      h("p", {}, "Its tasks move to other nodes, and it gets no step that another node can run."),
      volumes.length > 0 && [
        ui.notice("waiting", "Tasks with a volume here stay stopped until you move it, or cancel the drain"),
        volumes.map(moveCommand),
      ],
      field(
        "Deadline",
        deadline,
        "The tasks that remain after this time are stopped. Steps may always finish. Without a deadline, so may personal jobs.",
      ),
    ],
    label: "Drain",
    danger: true,
    action: () => post(path`members/${name}/drain`, JSON.stringify({ deadline: deadline.value.trim() || undefined })),
    success: "The drain has begun",
  });
}

/** @param {View} view @param {Row} node */
const askToCancel = (view, { name }) =>
  confirmAction(view, {
    title: `Use ${name} again?`,
    body: h("p", {}, "It gets new tasks and steps. The tasks that have moved stay where they are."),
    label: "Use again",
    action: () => post(path`members/${name}/drain`, JSON.stringify({ cancel: true })),
    success: "The drain is cancelled",
  });

/** @param {View} view @param {Row} node */
function holdingsCard(view, node) {
  const data = [node.vote && "A vote", node.stored_files && "Stored files", node.store && "A replica of the store"];
  const steps = list(node.steps, ({ process, instance }) => ui.link(href(["workflows", instance]), process));
  const copies = list(node.copies, ({ job, name, task, state }) => `${job}/${name}.${task} (${state})`);
  return ui.card(
    "What this node holds",
    ui.facts([
      ["Drain", node.drain ? ui.badge(node.drain) : "None"],
      ["Tasks", list(node.tasks, ({ job, task }) => ui.link(href(["jobs", job]), `${job}.${task}`))],
      ["Running steps", node.steps_known ? steps : "Unknown"],
      ["Steps that run only here", list(node.only_here, String)],
      ["Volumes", list(node.volumes, ({ job, name, task }) => `${job}/${name}.${task}`)],
      ["Other copies of volumes", node.copies_known || node.copies.length > 0 ? copies : "Unknown"],
      ["Writable paths", list(node.host_paths ?? [], String)],
      ["Jobs that run only here", list(node.bound_jobs, String)],
      ["For the cluster", list(data.filter(Boolean), String)],
    ]),
    isAdmin() &&
      ui.button(
        node.drain ? "Cancel drain" : "Drain",
        null,
        () => (node.drain ? askToCancel : askToDrain)(view, node),
        "small",
      ),
  );
}

/** Only the leader knows this, and only of a member. @param {View} view @param {string} name */
export function nodeHoldings(view, name) {
  const load = async () => (hasLeader() ? optional(get(path`members/${name}/holdings`)) : undefined);
  return [drainNotices(view, name), live(view, load, (node) => node && holdingsCard(view, node))];
}
