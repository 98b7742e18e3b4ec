// The address of the page. Everything that a page shows follows from the URL's fragment, "#/PATH?QUERY", so that links
// can be shared and the browser's history works.
import { queryString } from "./api.js";

/** @typedef {import("./api.js").Query} Query */

/** Splits the fragment into decoded path segments and the query. */
export function currentAddress() {
  const [, path, query] = /** @type {string[]} */ (/^#?([^?]*)\??(.*)$/s.exec(location.hash));
  const decode = (/** @type {string} */ part) => new URLSearchParams(`p=${part}`).get("p") ?? "";
  return { parts: path.split("/").filter(Boolean).map(decode), query: new URLSearchParams(query) };
}

/** @param {(string | number)[]} parts @param {Query} [query] */
export const href = (parts, query = {}) => `#/${parts.map(encodeURIComponent).join("/")}${queryString(query)}`;

/** @param {string} address */
export function navigate(address) {
  location.hash = address;
}

/** A page, or a part of one. It lasts until the user navigates away; a change of the query alone keeps it. */
export class View {
  #controller = new AbortController();
  #events = new EventTarget();
  signal = this.#controller.signal;

  /** @param {View} [parent] */
  constructor(parent) {
    if (!parent) return;
    this.#events = parent.#events;
    parent.signal.addEventListener("abort", () => this.close(), { signal: this.signal });
  }

  close() {
    this.#controller.abort();
  }

  /** A parameter of the query, or "". @param {string} name */
  get(name) {
    return currentAddress().query.get(name) ?? "";
  }

  /** A parameter of the query that is a whole number, or 0. @param {string} name */
  number(name) {
    return /^\d{1,15}$/.test(this.get(name)) ? Number(this.get(name)) : 0;
  }

  /** The current address with some parameters changed; null removes one. @param {Query} changes */
  link(changes) {
    const { parts, query } = currentAddress();
    return href(parts, { ...Object.fromEntries(query), ...changes });
  }

  /** Changes parameters without adding to the browser's history. @param {Query} changes */
  set(changes) {
    if (!this.signal.aborted) location.replace(this.link(changes));
  }

  /** Tells all parts of the page that the query or the data has changed. */
  refresh() {
    this.#events.dispatchEvent(new Event("refresh"));
  }

  /** @param {() => void} listener */
  onRefresh(listener) {
    this.#events.addEventListener("refresh", listener, { signal: this.signal });
  }

  /**
   * Resolves after `ms`, or earlier on a refresh. While the tab is hidden, it waits until the tab is shown again.
   * @param {number} ms @returns {Promise<void>}
   */
  pause(ms) {
    return new Promise((resolve) => {
      const waiting = new AbortController();
      const wake = () => {
        if (document.hidden && !this.signal.aborted) return;
        clearTimeout(timer);
        waiting.abort();
        resolve();
      };
      const timer = setTimeout(wake, Math.min(ms, 2 ** 31 - 1));
      const options = { signal: waiting.signal };
      this.#events.addEventListener("refresh", wake, options);
      this.signal.addEventListener("abort", wake, options);
      document.addEventListener("visibilitychange", wake, options);
    });
  }
}
