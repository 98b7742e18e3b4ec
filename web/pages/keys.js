// The key-value store: a list by prefix, and a panel that shows, edits and deletes one key. Every change is conditional
// on the version that the user saw.
import { cached, post, sql, sqlRow } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, duration } from "../lib/format.js";
import { codeBlock, saveFile } from "../components/code.js";
import { confirmAction, field } from "../components/dialog.js";
import { textArea } from "../components/fields.js";
import { dependent, live } from "../components/live.js";
import { cursorPager, table } from "../components/table.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const PAGE_SIZE = 50;
const HEX_SHOWN = 512;
const COLUMNS = "key, version, lease, typeof(value) = 'blob' AS binary, length(CAST(value AS BLOB)) AS size";

/** @param {string} key @param {number} version 0 if the key must not exist. @param {Row} change @param {string} conflict */
async function write(key, version, change, conflict) {
  const body = JSON.stringify({ if: [{ key, version }], then: [{ key, ...change }] });
  if (!(await post("transactions", body)).succeeded) throw new Error(conflict);
}

const CHANGED = "The key was changed or deleted in the meantime. Close this dialog to see its current value.";

/** @param {View} view */
function createDialog(view) {
  const key = h("input", { required: true, value: view.get("prefix"), autocomplete: "off", spellcheck: "false" });
  const value = textArea("Value", "");
  const action = async () => {
    await write(key.value, 0, { value: value.value }, "This key already exists.");
    view.set({ key: key.value });
  };
  confirmAction(view, {
    title: "New key",
    body: [field("Key", key), field("Value", value)],
    label: "Create key",
    success: "Key created",
    action,
  });
}

/** @param {View} view @param {Row} row */
function editDialog(view, { key, value, version, lease }) {
  const input = textArea("Value", value);
  const action = () => write(key, version, { value: input.value, lease: lease ?? undefined }, CHANGED);
  confirmAction(view, {
    title: `Edit ${key}`,
    body: field("Value", input),
    label: "Save key",
    success: "Key saved",
    action,
  });
}

/** @param {View} view @param {Row} row */
function deleteDialog(view, { key, version }) {
  const action = async () => {
    await write(key, version, { delete: true }, CHANGED);
    view.set({ key: null });
  };
  const body = h("p", {}, "This cannot be undone.");
  confirmAction(view, {
    title: `Delete ${key}?`,
    body,
    label: "Delete key",
    danger: true,
    success: "Key deleted",
    action,
  });
}

/** @param {string} text */
function isJsonContainer(text) {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}

/** @param {View} view @param {Row} row For a binary value, `value` is hexadecimal. */
function details(view, row) {
  const { key, value, version, created, lease, owner, ttl_ms, binary, size } = row;
  const content = () =>
    binary ? Uint8Array.from(value.match(/../g) ?? [], (pair) => parseInt(String(pair), 16)) : value;
  const dump = () =>
    value
      .slice(0, 2 * HEX_SHOWN)
      .replace(/../g, "$& ")
      .replace(/(.{47}) /g, "$1\n") + (size > HEX_SHOWN ? "…" : "");
  // A text area would change the line endings of a value that has carriage returns.
  const editable = !binary && !value.includes("\r");
  return [
    h(
      "header",
      {},
      h("h2", {}, key),
      ui.iconButton("Close the key", "close", () => view.set({ key: null })),
    ),
    ui.facts([
      ["Size", bytes(size) + (binary ? ", binary" : "")],
      ["Version", version],
      ["Created at version", created],
      ["Lease", lease !== null && [lease, ui.muted(` ${duration(ttl_ms)} ${owner}`)]],
    ]),
    binary ? codeBlock(dump(), "text") : codeBlock(value, isJsonContainer(value) ? "json" : "text"),
    h(
      "div",
      { class: "actions" },
      editable && ui.changeButton("Edit", "edit", () => editDialog(view, row)),
      ui.button("Download", "download", () => saveFile(key.split("/").pop() || "value", new Blob([content()]))),
      ui.changeButton("Delete", "trash", () => deleteDialog(view, row), "danger"),
    ),
  ];
}

/** @param {View} view @param {string} key */
function keyPanel(view, key) {
  const statement = `SELECT ${COLUMNS}, value, created, owner, ttl_ms FROM kv LEFT JOIN lease ON lease.id = kv.lease WHERE key = ?1`;
  const row = cached(() => sqlRow(`There is no key ${key}.`, statement, key));
  const load = async () =>
    row((await sqlRow(`There is no key ${key}.`, "SELECT version FROM kv WHERE key = ?1", key)).version);
  return ui.panel(
    view,
    "key",
    live(view, load, (loaded) => details(view, loaded)),
  );
}

/** @param {View} view @param {Row[]} rows One more than a page, if there are more. */
function list(view, rows) {
  if (rows.length === 0 && (view.get("prefix") || view.get("after")))
    return [ui.card(null, ui.empty("search", "No key has this prefix")), cursorPager(view, null)];
  if (rows.length === 0) {
    const help = "Keys hold configuration, locks and other small values, on every server.";
    return ui.card(
      null,
      ui.empty("key", "There are no keys yet", help, ui.command("clusterctl kv put config/mode fast")),
    );
  }
  /** @type {import("../components/table.js").Column[]} */
  const columns = [
    [
      "Key",
      ({ key, lease }) => [h("code", {}, key), lease !== null && h("span", { class: "chip waiting" }, "lease")],
      "key",
    ],
    [
      "Value",
      ({ binary, preview }) =>
        binary ? h("span", { class: "chip" }, "binary") : h("code", { class: "muted" }, preview),
      "fill optional",
    ],
    ["Size", ({ size }) => bytes(size), "number"],
    ["Version", ({ version }) => version, "number"],
  ];
  const keys = table(rows.slice(0, PAGE_SIZE), columns, {
    key: ({ key }) => key,
    address: ({ key }) => view.link({ key }),
    selected: ({ key }) => key === view.get("key"),
  });
  return [ui.card(null, keys), cursorPager(view, rows.length > PAGE_SIZE ? rows[PAGE_SIZE - 1].key : null)];
}

/** @param {View} view */
export function keysPage(view) {
  // No UTF-8 text contains the byte 0xff, so it sorts after every key that has the prefix.
  const load = () =>
    sql(
      `SELECT ${COLUMNS}, substr(value, 1, 200) AS preview FROM kv
        WHERE key >= max(?1, ?2) AND key <> ?2 AND key < ?1 || CAST(x'ff' AS TEXT) ORDER BY key LIMIT ${PAGE_SIZE + 1}`,
      view.get("prefix"),
      view.get("after"),
    );
  return [
    ui.pageHeader("Keys", { actions: ui.changeButton("New key", "plus", () => createDialog(view), "primary") }),
    h("div", { class: "toolbar" }, ui.searchBox(view, "prefix", "Filter by prefix", ["after"])),
    live(view, load, (rows) => list(view, rows)),
    dependent(view, ["key"], (child) => child.get("key") !== "" && keyPanel(child, child.get("key"))),
  ];
}
