// Line icons, each one path on a 16 x 16 grid.
import { svg } from "../lib/dom.js";

const CIRCLE = "M8 1.75a6.25 6.25 0 1 0 0 12.5 6.25 6.25 0 0 0 0-12.5z";

const PATHS = {
  overview: "M2.5 2.5h4v5h-4zM9.5 2.5h4v2.5h-4zM9.5 8h4v5.5h-4zM2.5 10.5h4v3h-4z",
  workflow: "M2 2h4.5v4.5H2zM9.5 9.5H14V14H9.5zM4.25 6.5v3.25a2 2 0 0 0 2 2H9.5",
  chart: "M2 2v12h12M5.5 11V8M8.75 11V4.5M12 11V6.5",
  gauge: "M3.1 13a6.25 6.25 0 1 1 9.8 0zM8 10l2.5-3.5",
  fork: "M4.5 2.5v11M4.5 10c0-3 7-2 7-5.5v-2M9.5 4.5l2-2 2 2",
  code: "M5 4.5 1.5 8 5 11.5M11 4.5 14.5 8 11 11.5M9 3 7 13",
  job: "M8 1.5 14 4.5v7l-6 3-6-3v-7zM2 4.5l6 3 6-3M8 7.5v7",
  project: "M2 3h4.5L8 5h6v8H2z",
  route: "M2 8h4l3-4h5M6 8l3 4h5M12 2l2 2-2 2M12 10l2 2-2 2",
  network: "M6 2h4v3.5H6zM2 10.5h4V14H2zM10 10.5h4V14h-4zM8 5.5V8M4 10.5V8h8v2.5",
  queue: "M2.5 4h11M2.5 8h11M2.5 12h6M11.5 10.5l2 1.5-2 1.5",
  worker: "M4 4h8v8H4zM6.5 1.5V4M9.5 1.5V4M6.5 12v2.5M9.5 12v2.5M1.5 6.5H4M1.5 9.5H4M12 6.5h2.5M12 9.5h2.5",
  volume: "M2 9.5 3.75 3h8.5L14 9.5V13H2zM2 9.5h12M11.25 11.25h.1",
  backup: "M2 2.5h12v3H2zM3 5.5v8h10v-8M6.5 8.5h3",
  calendar: "M2.5 3.5h11v10h-11zM2.5 7h11M5.5 1.75v3M10.5 1.75v3",
  lock: "M3 7h10v7H3zM5.25 7V4.75a2.75 2.75 0 0 1 5.5 0V7M8 9.75v1.5",
  key: "M5 8a3 3 0 1 0 0 6 3 3 0 0 0 0-6zM7.2 8.8 13.5 2.5M11.5 4.5l2 2",
  database: "M2.5 4c0-2.7 11-2.7 11 0s-11 2.7-11 0v8c0 2.7 11 2.7 11 0V4M2.5 8c0 2.7 11 2.7 11 0",
  good: `${CIRCLE}M5.3 8.2l1.9 1.9 3.5-3.9`,
  bad: `${CIRCLE}M5.9 5.9l4.2 4.2M10.1 5.9l-4.2 4.2`,
  active: "M8 1.75A6.25 6.25 0 1 1 1.75 8M8 7a1 1 0 1 0 0 2 1 1 0 0 0 0-2z",
  waiting: `${CIRCLE}M8 4.75V8l2.2 1.4`,
  neutral: `${CIRCLE}M5.5 8h5`,
  alert: "M8 2 14.5 13.5h-13zM8 6.5v3M8 11.5v.1",
  play: "M4.5 2.75v10.5L13 8z",
  pause: "M5.5 3v10M10.5 3v10",
  stop: "M3.5 3.5h9v9h-9z",
  retry: "M13.5 8a5.5 5.5 0 1 1-1.8-4.1L13.5 5.5M13.5 2v3.5H10",
  revert: "M5.5 2.5l-3 3 3 3M2.5 5.5H10a3.75 3.75 0 0 1 0 7.5H6",
  send: "M14 2 2 6.5l5 2.5 2.5 5zM14 2 7 9",
  scale: "M4.5 13.5v-11M2 5l2.5-2.5L7 5M11.5 2.5v11M9 11l2.5 2.5L14 11",
  plus: "M8 3v10M3 8h10",
  close: "M4 4l8 8M12 4l-8 8",
  copy: "M5.5 5.5h8v8h-8zM2.5 10.5v-8h8",
  download: "M8 2v8M4.5 7 8 10.5 11.5 7M2.5 13.5h11",
  edit: "M2.5 13.5l.7-3.2L11 2.5 13.5 5l-7.8 7.8z",
  trash: "M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.5 9h7l.5-9",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9zM10.3 10.3l3.4 3.4",
  theme: `${CIRCLE}M8 1.75v12.5M8 5h5M8 8h6M8 11h5`,
  keyboard: "M1.5 4h13v8.5h-13zM4.5 7h.1M8 7h.1M11.5 7h.1M5.5 10h5",
  logout: "M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3",
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export const iconPath = (name) => PATHS[name];

/** @param {IconName} name */
export const icon = (name) =>
  svg("svg", { class: "icon", viewBox: "0 0 16 16", "aria-hidden": "true" }, svg("path", { d: PATHS[name] }));
