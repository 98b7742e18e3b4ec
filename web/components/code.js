// Displays JSON values and source text with highlighting. JSON is formatted token by token and never parsed, so numbers
// keep their exact text.
import { download } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { tokenize } from "../lib/flow.js";
import { bytes, count, shorten } from "../lib/format.js";
import { replaceFiles } from "../lib/json.js";
import { perform } from "./dialog.js";
import { button, iconButton } from "./widgets.js";

/** @typedef {import("../lib/json.js").StoredFile} StoredFile */

const SHOWN_CHARACTERS = 20_000;
const HIGHLIGHTED_CHARACTERS = 8000;
const KEYWORDS = new Set(
  "process workflow type job import case each in limit race try else fail undo after with as if do finally left right sleep signal".split(
    " ",
  ),
);

/** @param {string} name @param {Blob} blob */
export function saveFile(name, blob) {
  const url = URL.createObjectURL(new Blob([blob], { type: "application/octet-stream" }));
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** @param {StoredFile} file */
const fileLabel = ({ name, size }) => `${name} (${bytes(size)})`;

/** The browser shows a download only when all of it has arrived, so the page announces it until then. @param {StoredFile} file */
export const saveStoredFile = (file) =>
  perform(
    async () => saveFile(file.name, await download(file.sha256)),
    `Downloaded ${file.name}`,
    `Downloading ${fileLabel(file)}…`,
  );

/**
 * Replaces each File in JSON text by a word such as `F3____`, which valid JSON cannot have outside a string. The word has
 * the file's index in `files`, and is as long as the file's label, so that the text can be indented and shortened.
 * @param {string} json
 */
function markFiles(json) {
  /** @type {StoredFile[]} */
  const files = [];
  return {
    files,
    marked: replaceFiles(json, (file) => `F${files.push(file) - 1}_`.padEnd(fileLabel(file).length, "_")),
  };
}

/**
 * Turns the words of `markFiles` into links that download the files.
 * @param {string} marked @param {StoredFile[]} files @param {(text: string) => import("../lib/dom.js").Leaf[]} show Displays the rest.
 */
function linkFiles(marked, files, show) {
  /** @type {import("../lib/dom.js").Leaf[]} */
  const parts = [];
  let from = 0;
  for (const { text, at } of files.length > 0 ? tokenize(marked) : []) {
    const file = files[Number(/^F(\d+)_/.exec(text)?.[1])];
    if (!file) continue;
    const link = h(
      "button",
      { type: "button", class: "file-link", onclick: () => saveStoredFile(file) },
      fileLabel(file),
    );
    parts.push(...show(marked.slice(from, at)), link);
    from = at + text.length;
  }
  return [...parts, ...show(marked.slice(from))];
}

/** Shows the start of a JSON value in one line of a table. @param {string} json */
export function jsonCell(json) {
  const { files, marked } = markFiles(json);
  return h(
    "code",
    { title: shorten(json, 2000) },
    linkFiles(shorten(marked, 300), files, (text) => [text]),
  );
}

/**
 * Indents JSON text. An array or object stays on one line if it has at most `width` characters or only tiny items.
 * @param {string} text
 */
export function formatJson(text, width = 44) {
  /** @type {{open: string, items: string[]}[]} */
  const stack = [{ open: "", items: [""] }];
  const close = (/** @type {string} */ bracket) => {
    const { open, items } = /** @type {(typeof stack)[0]} */ (stack.pop());
    const line = items.join(", ");
    const shortScalars = open === "[" && items.every((item) => item.length <= 8);
    if ((line.length <= width || shortScalars) && !line.includes("\n")) return open + line + bracket;
    return `${open}\n  ${items.join(",\n").replaceAll("\n", "\n  ")}\n${bracket}`;
  };
  const append = (/** @type {string} */ piece) => {
    const { items } = stack[stack.length - 1];
    items[items.length - 1] += piece;
  };
  for (const { kind, text: token } of tokenize(text)) {
    if (token === "{" || token === "[") stack.push({ open: token, items: [""] });
    else if ((token === "}" || token === "]") && stack.length > 1) append(close(token));
    else if (token === ",") stack[stack.length - 1].items.push("");
    else if (kind !== "space") append(token === ":" ? ": " : token);
  }
  while (stack.length > 1) append(close(""));
  return stack[0].items.join(", ");
}

/** @param {string} text JSON or the workflow language. */
export function highlight(text) {
  const tokens = tokenize(text);
  return tokens.map(({ kind, text: token }, i) => {
    if (kind === "string" && tokens[i + 1]?.text === ":") return h("span", { class: "token-key" }, token);
    if (/^(true|false|null)$/.test(token)) return h("span", { class: "token-number" }, token);
    if (KEYWORDS.has(token) && tokens[i + 1]?.text !== ":") return h("span", { class: "token-keyword" }, token);
    return ["lower", "space", "mark"].includes(kind) ? token : h("span", { class: `token-${kind}` }, token);
  });
}

/**
 * A block of text with a button that copies it. Only the start of a large text is displayed.
 * @param {string} text @param {"json" | "source" | "text"} syntax @param {number} [width] As for `formatJson`.
 */
export function codeBlock(text, syntax, width) {
  const { files, marked } = syntax === "json" ? markFiles(text) : { files: [], marked: text };
  const shown = marked.slice(0, SHOWN_CHARACTERS);
  const isCut = shown.length < marked.length;
  const formatted = syntax === "json" ? formatJson(shown, width) : shown;
  const isPlain = syntax === "text" || shown.length > HIGHLIGHTED_CHARACTERS;
  const content = linkFiles(formatted, files, isPlain ? (part) => [part] : highlight);
  const saveAll = () => saveFile(syntax === "json" ? "value.json" : "value.txt", new Blob([text]));
  return h(
    "div",
    { class: `code ${syntax}` },
    h("pre", { tabindex: 0 }, content, isCut && "…"),
    copyButton("Copy", text),
    isCut &&
      h(
        "div",
        { class: "actions" },
        button(`Download all ${count(text.length)} characters`, "download", saveAll, "small"),
      ),
  );
}

/** Browsers give only a secure page the clipboard. @param {string} label @param {string} text */
export const copyButton = (label, text) =>
  isSecureContext && iconButton(label, "copy", () => perform(() => navigator.clipboard.writeText(text), "Copied"));
