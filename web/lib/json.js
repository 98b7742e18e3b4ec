// Takes JSON apart without parsing its values, so that numbers keep their exact text.

const STRUCTURE = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]/g;
const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const FILE_RECORD = RegExp(String.raw`\{(?:\s*"(?:name|size|sha256|mode)":\s*(?:${STRING}|\d+)\s*,?){3,4}\}`, "g");

/** @typedef {{name: string, size: number, sha256: string}} StoredFile */

/** @param {any} value */
const isFile = ({ name, size, sha256 }) =>
  typeof name === "string" && typeof size === "number" && /^[0-9a-f]{64}$/.test(sha256);

/** Replaces each File in JSON text by what `show` returns for it. @param {string} text @param {(file: StoredFile) => string} show */
export const replaceFiles = (text, show) =>
  text.replace(FILE_RECORD, (record) => (isFile(JSON.parse(record)) ? show(JSON.parse(record)) : record));

/** Splits a JSON array or object into its [key, JSON text] entries; other JSON has none. @param {string} [text] */
export function entriesOf(text = "") {
  /** @type {[string, string][]} */
  const entries = [];
  let [depth, start, key] = [0, 0, ""];
  for (const { 0: token, index: at } of text.matchAll(STRUCTURE)) {
    const closes = token === "]" || token === "}";
    if (depth === 1 && token === ":") key = JSON.parse(text.slice(start, at));
    else if (depth === 1 && (closes || token === ",")) entries.push([key, text.slice(start, at).trim()]);
    if (closes) depth--;
    if (token === "[" || token === "{") depth++;
    if (depth === 1 && ["[", "{", ",", ":"].includes(token)) start = at + 1;
  }
  return entries.filter(([, value]) => value !== "");
}

/**
 * Parses an object, or a page of them, except for the members in `names`, which stay JSON text.
 * @param {string} text @param {string[]} names @returns {Record<string, any>}
 */
export function parseExcept(text, names) {
  const parse = (/** @type {string} */ name, /** @type {string} */ value) =>
    name === "items" ? entriesOf(value).map(([, item]) => parseExcept(item, names)) : JSON.parse(value);
  return Object.fromEntries(
    entriesOf(text).map(([name, value]) => [name, names.includes(name) ? value : parse(name, value)]),
  );
}

/** Replaces each File in JSON text by its name, and each Directory by its name and a slash. @param {string} text @returns {string} */
export function withFileNames(text) {
  if (!/^\s*[[{]/.test(text) || !text.includes('"name"')) return text;
  const entries = entriesOf(text);
  if (/^\s*\[/.test(text)) return `[${entries.map(([, value]) => withFileNames(value))}]`;
  const members = Object.fromEntries(entries);
  const keys = members.name?.startsWith('"') ? Object.keys(members).sort().join() : "";
  if (keys === "name,sha256,size" || keys === "mode,name,sha256,size") return members.name;
  if (keys === "empty,files,name") return `${members.name.slice(0, -1)}/"`;
  return `{${entries.map(([key, value]) => `${JSON.stringify(key)}:${withFileNames(value)}`)}}`;
}

/**
 * Lists the File values in a parsed value. The place of each is its path, followed by the texts of the records around it,
 * such as the name of its sample.
 * @param {any} value @returns {{place: string, name: string, size: number, sha256: string}[]}
 */
export function filesOf(value, path = "", label = "") {
  if (value === null || typeof value !== "object") return [];
  if (Array.isArray(value)) return value.flatMap((item, i) => filesOf(item, `${path}[${i}]`, label));
  const { name, size, sha256 } = value;
  if (isFile(value)) return [{ place: path + label, name, size, sha256 }];
  const texts = Object.values(value).filter((member) => typeof member === "string");
  const own = texts.map((text) => ` ${text.slice(0, 80)}`).join("");
  return Object.entries(value).flatMap(([key, member]) => filesOf(member, path ? `${path}.${key}` : key, label + own));
}
