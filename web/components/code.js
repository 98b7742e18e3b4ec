// Displays JSON values and source text with highlighting. JSON is formatted token by token and never parsed, so numbers
// keep their exact text.
import { download } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { tokenize } from "../lib/flow.js";
import { bytes, count } from "../lib/format.js";
import { perform } from "./dialog.js";
import { button, iconButton } from "./widgets.js";

const SHOWN_CHARACTERS = 20_000;
const HIGHLIGHTED_CHARACTERS = 8000;
const SHOWN_FILES = 20;
const KEYWORDS = new Set(
  "process workflow type job import case each in limit race try else fail undo after with as if do finally left right sleep signal".split(
    " ",
  ),
);
const FILE_VALUE = /\{\s*"name":\s*("(?:[^"\\]|\\.)*"),\s*"size":\s*(\d+),\s*"sha256":\s*"([0-9a-f]{64})"\s*[,}]/g;

/** @param {string} name @param {Blob} blob */
export function saveFile(name, blob) {
  const url = URL.createObjectURL(new Blob([blob], { type: "application/octet-stream" }));
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** @param {string} name @param {string} sha256 */
export const saveStoredFile = (name, sha256) =>
  perform(async () => saveFile(name, await download(sha256)), `Downloaded ${name}`);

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
  const shown = text.slice(0, SHOWN_CHARACTERS);
  const formatted = syntax === "json" ? formatJson(shown, width) : shown;
  const content = syntax === "text" || shown.length > HIGHLIGHTED_CHARACTERS ? formatted : highlight(formatted);
  const saveAll = () => saveFile(syntax === "json" ? "value.json" : "value.txt", new Blob([text]));
  const extras = syntax === "json" ? fileButtons(shown) : [];
  if (shown.length < text.length)
    extras.push(button(`Download all ${count(text.length)} characters`, "download", saveAll, "small"));
  return h(
    "div",
    { class: `code ${syntax}` },
    h("pre", { tabindex: 0 }, content, shown.length < text.length && "…"),
    copyButton("Copy", text),
    extras.length > 0 && h("div", { class: "actions" }, extras),
  );
}

/** Browsers give only a secure page the clipboard. @param {string} label @param {string} text */
export const copyButton = (label, text) =>
  isSecureContext && iconButton(label, "copy", () => perform(() => navigator.clipboard.writeText(text), "Copied"));

/** Download buttons for the File values in JSON text. @param {string} text */
function fileButtons(text) {
  return [...text.matchAll(FILE_VALUE)].slice(0, SHOWN_FILES).map(([, quoted, size, sha256]) => {
    const name = JSON.parse(quoted);
    return button(`${name} (${bytes(Number(size))})`, "download", () => saveStoredFile(name, sha256), "small");
  });
}
