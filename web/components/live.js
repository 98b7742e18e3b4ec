// Parts of a page that load their own data and keep it current. They provide the loading and error states for all pages.
import { ApiError, isTransient, messageOf } from "../lib/api.js";
import { h, patch, replace } from "../lib/dom.js";
import { capitalize } from "../lib/format.js";
import { View } from "../lib/view.js";
import { button, empty, notice } from "./widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */

const RETRY_MS = 1000;

const skeleton = () => h("div", { class: "skeleton", role: "status", "aria-label": "Loading" }, h("i"), h("i"), h("i"));

/** @param {View} view @param {unknown} error */
function failure(view, error) {
  const message = capitalize(messageOf(error));
  if (error instanceof ApiError && error.status === 404) return empty("search", "Not found", message);
  const retry = button("Try again", "retry", () => view.refresh());
  return notice("bad", "Cannot load this data", message, retry);
}

/**
 * Shows `render(await load())`, and repeats that periodically and whenever the view is refreshed. If the cluster is
 * briefly unavailable, the last data stays on the page.
 * @template T
 * @param {View} view @param {() => Promise<T>} load @param {(data: T) => Content} render
 * @param {number | ((data: T) => number)} [interval] In milliseconds. Slow queries are repeated less often.
 */
export function live(view, load, render, interval = 2000) {
  const element = h("div", { class: "stack" }, skeleton());
  let outdated = false;
  /** @type {string | null} The address for which data is displayed. */
  let shown = null;
  view.onRefresh(() => (outdated = true));

  const update = async () => {
    const [started, address] = [performance.now(), location.hash];
    try {
      const data = await load();
      if (view.signal.aborted || address !== location.hash) return 0;
      patch(element, render(data));
      element.classList.remove("stale");
      shown = address;
      const wanted = typeof interval === "number" ? interval : interval(data);
      return Math.max(wanted, Math.min(5 * (performance.now() - started), 10_000));
    } catch (error) {
      if (view.signal.aborted) return 0;
      if (!(error instanceof ApiError)) reportError(error);
      if (!isTransient(error) || shown !== address) shown = null;
      element.classList.toggle("stale", shown !== null);
      if (shown === null) patch(element, failure(view, error));
      return isTransient(error) ? RETRY_MS : 5 * RETRY_MS;
    }
  };
  (async () => {
    while (!view.signal.aborted) {
      outdated = false;
      const delay = await update();
      if (!outdated && !view.signal.aborted) await view.pause(delay);
    }
  })();
  return element;
}

/**
 * Loads data once and builds content that has state of its own, such as a form or other live parts.
 * @template T
 * @param {View} view @param {() => Promise<T>} load @param {(data: T) => Content} build
 */
export function once(view, load, build) {
  const element = h("div", { class: "stack" }, skeleton());
  (async () => {
    while (!view.signal.aborted) {
      try {
        const data = await load();
        if (!view.signal.aborted) replace(element, build(data));
        return;
      } catch (error) {
        if (!(error instanceof ApiError)) reportError(error);
        patch(element, failure(view, error));
        await view.pause(isTransient(error) ? RETRY_MS : 5 * RETRY_MS);
      }
    }
  })();
  return element;
}

/**
 * Builds its content again, in a new view, whenever one of the named query parameters changes.
 * @param {View} view @param {string[]} names @param {(view: View) => Content} build
 */
export function dependent(view, names, build) {
  const element = h("div", { class: "stack" });
  /** @type {View | undefined} */
  let child;
  let built = "";
  const update = () => {
    const values = JSON.stringify(names.map((name) => view.get(name)));
    if (values === built) return;
    built = values;
    child?.close();
    child = new View(view);
    replace(element, build(child));
  };
  view.onRefresh(update);
  update();
  return element;
}

/** Content that depends only on the address, such as tabs. @param {View} view @param {() => Content} render */
export function addressed(view, render) {
  const element = h("div", { class: "contents" }, render());
  view.onRefresh(() => patch(element, render()));
  return element;
}
