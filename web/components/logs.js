// Displays the output of steps and tasks, and follows it as it grows.
import { consistency, get, isTransient, messageOf, path } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { bytes, capitalize } from "../lib/format.js";

/** @typedef {import("../lib/view.js").View} View */
/** @typedef {{source: string, text: string}} Piece `source` is a heading, displayed whenever it changes. */
/** @typedef {() => Promise<{pieces: Piece[], more: boolean, status: string}>} Reader Returns the next output. */

const KEPT_CHARACTERS = 400_000;
const KEPT_PIECES = 1000;
// eslint-disable-next-line no-control-regex
const TERMINAL_STYLE = /\x1b\[[0-9;?]*[A-Za-z]/g;

/** An element that shows the newest pieces that were appended. `summary` adds what it lacks to a status. */
export function logOutput() {
  const output = h("div", { class: "log-output", tabindex: 0, role: "log", "aria-label": "Log" });
  let [size, source, dropped] = [0, "", false];

  const append = (/** @type {Piece[]} */ pieces) => {
    if (pieces.length === 0) return; // Reading the scroll position forces a layout.
    const following = output.scrollTop + output.clientHeight >= output.scrollHeight - 24;
    dropped ||= pieces.length > KEPT_PIECES;
    for (const piece of pieces.slice(-KEPT_PIECES)) {
      dropped ||= piece.text.length > KEPT_CHARACTERS;
      const text = piece.text.slice(-KEPT_CHARACTERS).replace(TERMINAL_STYLE, "");
      const element = h("span", {}, piece.source !== source && h("b", {}, piece.source), text);
      source = piece.source;
      size += element.textContent?.length ?? 0;
      output.append(element);
    }
    while ((size > KEPT_CHARACTERS || output.childElementCount > KEPT_PIECES) && output.childElementCount > 1) {
      size -= output.firstChild?.textContent?.length ?? 0;
      output.firstChild?.remove();
      dropped = true;
    }
    if (following) output.scrollTop = output.scrollHeight;
  };
  const summary = (/** @type {string} */ status) =>
    (size === 0 ? "No output. " : "") + status + (dropped ? " Earlier output is not displayed." : "");
  return { output, append, summary };
}

/** @param {View} view @param {Reader} read */
function logView(view, read) {
  const { output, append, summary } = logOutput();
  const status = h("div", { class: "log-status" }, "Loading…");
  (async () => {
    // A quiet log is polled less and less often.
    let lastOutput = performance.now();
    while (!view.signal.aborted) {
      let delay = Math.min(1000 + (performance.now() - lastOutput) / 20, 5000);
      try {
        const page = await read();
        append(page.pieces);
        if (page.pieces.length > 0) [lastOutput, delay] = [performance.now(), 1000];
        if (page.more) delay = 0;
        patch(status, summary(page.status));
      } catch (error) {
        patch(status, `Cannot read the log. ${capitalize(messageOf(error))}`);
        if (!isTransient(error)) delay = 5000;
      }
      await view.pause(delay);
    }
  })();
  return h("div", { class: "log" }, output, status);
}

/** The output of the steps of an instance. @param {View} view @param {number} id @param {number | null} ref */
export function stepLogs(view, id, ref) {
  let after = "";
  return logView(view, async () => {
    const page = await get(path`instances/${id}/logs`, { ref, after, ...consistency() });
    after = page.next;
    const pieces = page.items.map((/** @type {import("../lib/api.js").Row} */ item) => ({
      source:
        item.ref === 0
          ? `${item.process} (the function) on ${item.node}`
          : `${ref === null ? `${item.process} (call ${item.ref}), attempt` : "Attempt"} ${item.attempt} on ${item.node}`,
      text: (item.skipped > 0 ? `[${bytes(item.skipped)} of earlier output were discarded]\n` : "") + item.text,
    }));
    const missing = page.unavailable.length > 0 && `Logs on ${page.unavailable.join(", ")} are unavailable.`;
    const removed = page.removed.length > 0 && `Some logs on ${page.removed.join(", ")} have been deleted.`;
    return { pieces, more: page.more, status: missing || removed || "Following." };
  });
}

/** One stream of an allocation, from its tail on. @param {View} view @param {number} id @param {string} stream */
export function taskLog(view, id, stream) {
  let [offset, ended] = [-1, false];
  return logView(view, async () => {
    if (ended) return { pieces: [], more: false, status: "The task has finished." };
    const page = await get(path`allocations/${id}/logs`, { stream, offset });
    const skipped = page.offset - Math.max(offset, 0);
    const text = (skipped > 0 ? `[${bytes(skipped)} of earlier output are not displayed]\n` : "") + page.text;
    offset = page.next;
    ended = page.ended && page.text === "";
    const more = page.text.length > 10_000 || page.ended;
    return { pieces: text === "" ? [] : [{ source: "", text }], more, status: "Following." };
  });
}
