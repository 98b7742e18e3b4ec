// The streams of an instance. The page reads their chunks in pages, because a browser has only six connections to a node
// and an event stream would keep one of them.
import { getPage, path } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, plural } from "../lib/format.js";
import { dependent, live } from "../components/live.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */
/** @typedef {import("../lib/view.js").View} View */

const KEPT_CHARACTERS = 400_000;
const KEPT_WRITERS = 200;

/** The text of a stream, for each call that has written to it. */
class Transcript {
  /** @type {Map<number, {attempt: number, text: string}>} By `ref`, in the order of their first chunks. */
  writers = new Map();
  position = 0;
  isCut = false;

  /** Strings are joined, and any other value is a line of JSON. @param {Row} chunk With `value` as JSON text. */
  add({ position, ref, attempt, value }) {
    let writer = this.writers.get(ref);
    if (!writer || writer.attempt < attempt) this.writers.set(ref, (writer = { attempt, text: "" }));
    if (writer.attempt === attempt) writer.text += value.startsWith('"') ? JSON.parse(value) : `${value}\n`;
    this.position = position;
  }

  /** Drops the oldest text beyond the limits. */
  trim() {
    let room = KEPT_CHARACTERS;
    for (const [i, [ref, writer]] of [...this.writers].reverse().entries()) {
      this.isCut ||= writer.text.length > room || i >= KEPT_WRITERS;
      if (room <= 0 || i >= KEPT_WRITERS) this.writers.delete(ref);
      else writer.text = writer.text.slice(-room);
      room -= writer.text.length;
    }
  }
}

/** @param {View} view @param {number} id @param {string} name */
function stream(view, id, name) {
  const transcript = new Transcript();
  const load = async () => {
    /** @type {Row} */
    const page = await getPage(path`instances/${id}/streams/${name}/chunks`, { after: transcript.position }, ["value"]);
    for (const chunk of page.items) transcript.add(chunk);
    transcript.trim();
    return page;
  };
  const render = (/** @type {Row} */ { more, finished }) => {
    const parts = [...transcript.writers].map(([ref, { attempt, text }]) => {
      const source = ref === 0 ? "The function" : `Call ${ref}${attempt > 1 ? `, attempt ${attempt}` : ""}`;
      return h("span", { "data-key": ref }, h("b", {}, source), text);
    });
    const status = more ? "Loading…" : finished ? "The stream has ended" : "Following";
    return h(
      "div",
      { class: "log" },
      h("div", { class: "log-output", tabindex: 0, role: "log", "aria-label": `Stream ${name}` }, parts),
      h("div", { class: "log-status" }, status, transcript.isCut && "; earlier text is left out"),
    );
  };
  return live(view, load, render, ({ more, finished }) => (more ? 0 : finished ? 5000 : 500));
}

/** @param {View} view @param {number} id */
export function streams(view, id) {
  const choose = (/** @type {{items: Row[], more?: boolean}} */ { items, more }) => {
    if (items.length === 0) return ui.card(null, ui.empty("code", "This instance has no streams"));
    const current = items.find(({ name }) => name === view.get("stream"));
    if (!current && !(more && view.get("stream"))) view.set({ stream: items[0].name });
    const choices = items.map(({ name }) => /** @type {[string, string]} */ ([name, name]));
    const size = current && ui.muted(`${plural(current.chunks, "chunk")}, ${bytes(current.bytes)}`);
    const rest = more
      ? ui.muted(`These are the first ${items.length}; clusterctl workflow stream ${id} lists all.`)
      : null;
    return h("div", { class: "toolbar" }, ui.choiceLinks(view, "segments", "stream", choices), size, rest);
  };
  return [
    live(view, () => getPage(`instances/${id}/streams`), choose),
    dependent(view, ["stream"], (child) => child.get("stream") !== "" && stream(child, id, child.get("stream"))),
  ];
}
