// Every file of an instance's result, also those in directories, with a button that downloads it.
import { h } from "../lib/dom.js";
import { bytes } from "../lib/format.js";
import { filesOf } from "../lib/json.js";
import { saveStoredFile } from "../components/code.js";
import { live } from "../components/live.js";
import { numberedPager, pageOffset, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

const PAGE_SIZE = 100;

/** @type {import("../components/table.js").Column[]} */
const COLUMNS = [
  [
    "File",
    ({ name, size, sha256 }) => ui.button(name, "download", () => saveStoredFile({ name, size, sha256 }), "small"),
  ],
  ["Place in the result", ({ place }) => h("code", {}, place), "fill"],
  ["Size", ({ size }) => bytes(size), "number optional"],
];

/** Shows the command that downloads every file of an instance's result. @param {number} id */
export const downloadCommand = (id) =>
  h(
    "p",
    { class: "download-all" },
    ui.muted("Download all: "),
    ui.command(`clusterctl workflow wait ${id} --output-tree results`),
  );

/** @param {import("../lib/view.js").View} view @param {() => Promise<string>} loadResult */
export function resultFiles(view, loadResult) {
  const render = (/** @type {string} */ result) => {
    const [text, from] = [view.get("search").trim().toLowerCase(), pageOffset(view, PAGE_SIZE)];
    const files = filesOf(JSON.parse(result)).filter(({ place, name }) =>
      `${place} ${name}`.toLowerCase().includes(text),
    );
    const none = text
      ? ui.empty("search", "No file matches this text")
      : ui.empty("workflow", "There is no result with files");
    return [
      ui.card(null, files.length > 0 ? table(files.slice(from, from + PAGE_SIZE), COLUMNS) : none),
      numberedPager(view, PAGE_SIZE, files.length),
    ];
  };
  return [
    h("div", { class: "toolbar" }, ui.searchBox(view, "search", "Filter files", ["page"])),
    live(view, loadResult, render, 30_000),
  ];
}
