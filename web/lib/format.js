// Turns numbers, times and sizes into short text.
import { now } from "./api.js";

const numbers = new Intl.NumberFormat("en");

/** @param {number} value */
export const count = (value) => numbers.format(value);

/** @param {number} value @param {string} noun */
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {string} text @param {number} length */
export const shorten = (text, length) => (text.length > length ? `${text.slice(0, length - 1)}…` : text);

/** @param {string} text */
// eslint-disable-next-line no-control-regex
export const withoutColors = (text) => text.replace(/\x1b\[[0-9;]*[mK]/g, "");

/**
 * Shortens an error to one line that keeps its end, by the rule of src/base/error_summary.h.
 * @param {string} error @param {number} length
 */
export function errorSummary(error, length = 160) {
  const line = withoutColors(error)
    .split(/[\r\n]/)
    .filter((text) => !/^\s*$|^\s+at /.test(text))
    .map((text) => text.trim())
    .join("\n")
    .replace(/([.:])\n/g, "$1 ")
    .replaceAll("\n", "; ");
  const start = Math.floor(length / 3);
  return line.length > length ? `${line.slice(0, start)} … ${line.slice(start + 3 - length)}` : line;
}

/** @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))}ms`;
  if (ms < 59_950) return `${Number((ms / 1000).toFixed(ms < 10_000 ? 2 : 1))}s`;
  const seconds = Math.round(ms / 1000);
  const parts = [seconds / 86400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const first = parts.findIndex((part) => part > 0);
  return [first, first + 1].flatMap((i) => (parts[i] > 0 ? `${parts[i]}${"dhms"[i]}` : [])).join(" ");
}

/** The time from `start` to `end`, or until now. @param {number} start @param {number | null} end */
export const elapsed = (start, end) => duration((end ?? now()) - start);

/** For example "5m ago" or "in 2h". @param {number} time */
export function relative(time) {
  const distance = Math.abs(now() - time);
  if (distance < 1000) return "now";
  const text = duration(Math.floor(distance / 1000) * 1000);
  return time > now() ? `in ${text}` : `${text.split(" ")[0]} ago`;
}

/** The local date and time, as in "2030-01-31 17:05:09.123". @param {number} time */
export function timestamp(time) {
  const local = new Date(time - new Date(time).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime()) ? String(time) : local.toISOString().slice(0, -1).replace("T", " ");
}

/** @param {number} size */
export function bytes(size) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(size, 1)) / 10));
  return `${Number((size / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** @template T @param {T[]} items @param {(item: T) => number} value */
export const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);
