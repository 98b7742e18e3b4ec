// Tables whose rows are links, and the links between the pages of a long list.
import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { navigate } from "../lib/view.js";
import { linkButton, muted } from "./widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/dom.js").Content} Content */
/** @typedef {import("../lib/view.js").View} View */
/**
 * A heading, the cell for a row, and CSS classes: "number" aligns right, "fill" takes the remaining width and is cut
 * off ("wide" keeps more of it), "narrow" cuts long names sooner, "optional" is hidden where space is short, and "roomy"
 * only on a phone.
 * @typedef {[heading: Content, cell: (row: Row) => Content, classes?: string]} Column
 */

/**
 * With `address`, the first cell becomes a link, which the keyboard reaches, and a click on the row follows it.
 * `before` is a column in front of that one.
 * @param {Row[]} rows @param {Column[]} columns
 * @param {{key?: (row: Row) => string | number, address?: (row: Row) => string, selected?: (row: Row) => boolean, before?: Column}} [options]
 */
export function table(rows, columns, { key, address, selected, before } = {}) {
  const all = before ? [before, ...columns] : columns;
  const head = all.map(([heading, , classes]) => h("th", { class: classes, scope: "col" }, heading));
  const body = rows.map((row) => {
    const target = address?.(row);
    const cells = all.map(([, cell, classes], i) =>
      h(
        "td",
        { class: classes },
        target && all[i] === columns[0] ? h("a", { class: "row-link", href: target }, cell(row)) : cell(row),
      ),
    );
    const onclick = target ? (/** @type {MouseEvent} */ event) => followRow(event, target) : null;
    return h("tr", { "data-key": key?.(row), "aria-current": selected?.(row) && "true", onclick }, cells);
  });
  return h(
    "div",
    { class: "table", tabindex: !address && 0 },
    h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)),
  );
}

/** @param {MouseEvent} event @param {string} address */
function followRow(event, address) {
  const onControl = event.target instanceof Element && event.target.closest("a, button, label");
  if (!onControl && getSelection()?.isCollapsed) navigate(address);
}

/** Links for a list that continues after a cursor, the parameter `after`. @param {View} view @param {unknown} next */
export function cursorPager(view, next) {
  const paged = view.get("after") !== "";
  if (!paged && next === null) return null;
  return h(
    "nav",
    { class: "pager", "aria-label": "Pages" },
    paged && linkButton("First page", null, view.link({ after: null })),
    next !== null && linkButton("Next page", null, view.link({ after: String(next) })),
  );
}

/** The offset of the page that the parameter `page` selects. @param {View} view @param {number} size */
export const pageOffset = (view, size) => Math.max(0, view.number("page") - 1) * size;

/** Links for a list of known length. @param {View} view @param {number} size @param {number} total */
export function numberedPager(view, size, total) {
  const offset = pageOffset(view, size);
  const [page, last] = [offset / size + 1, Math.max(1, Math.ceil(total / size))];
  if (last === 1 && page === 1) return null;
  /** @param {string} label @param {number} target @param {boolean} enabled */
  const step = (label, target, enabled) =>
    h(
      "a",
      { class: "button", href: enabled && view.link({ page: target }), "aria-disabled": !enabled && "true" },
      label,
    );
  return h(
    "nav",
    { class: "pager", "aria-label": "Pages" },
    muted(`${count(Math.min(offset + 1, total))}–${count(Math.min(offset + size, total))} of ${count(total)}`),
    step("First", 1, page > 1),
    step("Previous", Math.min(page - 1, last), page > 1),
    step("Next", page + 1, page < last),
    step("Last", last, page !== last),
  );
}
