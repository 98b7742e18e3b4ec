// The volumes of all jobs. Measuring one reads its whole directory, so that happens only on request.
import { consistency, get, getPage, messageOf, path } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, capitalize } from "../lib/format.js";
import { href } from "../lib/view.js";
import { toast } from "../components/dialog.js";
import { live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */

/** @param {Row} volume */
const keyOf = ({ job, name, task }) => `${job}/${name}.${task}`;

/** @param {Row} volume */
const stateOf = ({ node_id, in_use, created }) =>
  node_id === null ? "node_away" : in_use ? "in_use" : created ? "unused" : "new";

/** @param {import("../lib/view.js").View} view */
export function volumesPage(view) {
  /** @type {Map<string, number>} */
  const sizes = new Map();
  const measure = (/** @type {Row} */ volume) =>
    get(path`volumes/${volume.job}/${volume.name}/size`, { task: volume.task, ...consistency() }).then(
      (size) => {
        sizes.set(keyOf(volume), size.bytes);
        view.refresh();
      },
      (error) => toast(capitalize(messageOf(error)), "bad"),
    );
  const size = (/** @type {Row} */ volume) => {
    const known = sizes.get(keyOf(volume));
    const label = known === undefined ? "Measure" : bytes(known);
    return (
      volume.node_id !== null && ui.button(label, known === undefined ? null : "retry", () => measure(volume), "small")
    );
  };
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    ["Volume", ({ name, task }) => [ui.clip(name), ui.muted(`.${task}`)], "narrow"],
    ["State", (volume) => ui.badge(stateOf(volume))],
    ["Job", ({ job }) => ui.link(href(["jobs"], { name: job, state: "all" }), job), "fill"],
    ["Node", ({ node }) => ui.clip(node), "optional"],
    ["Size", size, "number"],
  ];
  const none = () =>
    view.get("job") || view.get("after")
      ? ui.empty("search", "No job of this name has a volume")
      : ui.empty(
          "volume",
          "There are no volumes",
          "A volume is a directory on a node that outlives the task which uses it.",
          ui.command('volumes = {data: "data"}'),
        );
  return [
    ui.pageHeader("Volumes"),
    h("div", { class: "toolbar" }, ui.searchBox(view, "job", "Name of a job", ["after"])),
    live(
      view,
      () => getPage("volumes", { job: view.get("job").trim(), after: view.get("after") }),
      ({ items, next }) => [
        ui.card(null, items.length > 0 ? table(items, columns, { key: keyOf }) : none()),
        cursorPager(view, next),
      ],
    ),
  ];
}
