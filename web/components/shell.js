// The frame around every page: navigation, the state of the connection, and keyboard shortcuts.
import {
  canChange,
  canOpen,
  chooseNamespace,
  getStatus,
  listNamespaces,
  logOut,
  messageOf,
  namespace,
  readLocally,
  seesValues,
} from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { capitalize } from "../lib/format.js";
import { currentAddress, href, navigate } from "../lib/view.js";
import { during, openDialog } from "./dialog.js";
import { icon } from "./icons.js";
import { toggleTheme } from "./theme.js";
import { button, iconButton, notice } from "./widgets.js";

/** @typedef {import("../lib/view.js").View} View */

/**
 * The sidebar shows these entries, by the title of their group.
 * @type {Record<string, {path: string, label: string, icon: import("./icons.js").IconName, key: string}[]>}
 */
const GROUPS = {
  "": [{ path: "", label: "Overview", icon: "overview", key: "o" }],
  Work: [
    { path: "workflows", label: "Workflows", icon: "workflow", key: "w" },
    { path: "jobs", label: "Jobs", icon: "job", key: "j" },
    { path: "workload", label: "Workload", icon: "queue", key: "a" },
    { path: "schedules", label: "Schedules", icon: "calendar", key: "s" },
    { path: "queues", label: "Queues", icon: "queue", key: "u" },
    { path: "events", label: "Events", icon: "send", key: "f" },
    { path: "workers", label: "Workers", icon: "worker", key: "r" },
    { path: "definitions", label: "Definitions", icon: "code", key: "d" },
  ],
  Services: [
    { path: "projects", label: "Projects", icon: "project", key: "p" },
    { path: "routes", label: "Routes", icon: "route", key: "h" },
    { path: "networks", label: "Networks", icon: "network", key: "e" },
  ],
  Data: [
    { path: "volumes", label: "Volumes", icon: "volume", key: "v" },
    { path: "backups", label: "Backups", icon: "backup", key: "b" },
    { path: "keys", label: "Keys", icon: "key", key: "k" },
    { path: "coordination", label: "Coordination", icon: "lock", key: "i" },
  ],
  Monitoring: [
    { path: "charts", label: "Charts", icon: "chart", key: "c" },
    { path: "usage", label: "Usage", icon: "gauge", key: "m" },
    { path: "logs", label: "Logs", icon: "search", key: "l" },
    { path: "sql", label: "SQL", icon: "database", key: "q" },
  ],
};
const SECTIONS = Object.values(GROUPS).flat();

/** @type {[keys: string[], meaning: string][]} */
const SHORTCUTS = [
  [["/"], "Search or filter"],
  [["j"], "Next row"],
  [["k"], "Previous row"],
  [["Enter"], "Open the row"],
  [["n"], "Start a workflow"],
  [["Ctrl", "Enter"], "Submit"],
  [["t"], "Switch the theme"],
  [["?"], "Show this list"],
];

function showShortcuts() {
  const places = SECTIONS.filter(({ path }) => canOpen(path)).map(
    ({ key, label }) => /** @type {const} */ ([["g", key], `Go to ${label}`]),
  );
  const rows = [...places, ...SHORTCUTS].map(([keys, meaning]) =>
    h(
      "li",
      {},
      meaning,
      h(
        "span",
        {},
        keys.map((key) => h("kbd", {}, key)),
      ),
    ),
  );
  openDialog("Keyboard shortcuts", (close) => [
    h("ul", { class: "shortcuts" }, rows),
    h("div", { class: "actions end" }, button("Close", null, close)),
  ]);
}

/** @param {number} step */
function focusRow(step) {
  const rows = /** @type {HTMLElement[]} */ ([...document.querySelectorAll("main .row-link")]);
  const current = rows.findIndex((row) => row === document.activeElement);
  rows[Math.max(0, Math.min(rows.length - 1, current + step))]?.focus();
}

/** @param {View} view */
function listenToKeys(view) {
  /** @type {Record<string, () => void>} */
  const actions = {
    "/": () => /** @type {HTMLElement | null} */ (document.querySelector("main [type=search], main textarea"))?.focus(),
    "?": showShortcuts,
    j: () => focusRow(1),
    k: () => focusRow(-1),
    n: () => navigate(href(["start"])),
    t: toggleTheme,
  };
  let previous = "";
  const onKey = (/** @type {KeyboardEvent} */ event) => {
    const typing =
      event.target instanceof HTMLElement && event.target.matches("input:not([type=checkbox]), textarea, select");
    if (document.querySelector("dialog") || event.ctrlKey || event.metaKey || event.altKey) return;
    if (typing && event.key === "Escape") document.querySelector("main")?.focus({ preventScroll: true });
    if (typing) return;
    const section = previous === "g" && SECTIONS.find(({ key }) => key === event.key);
    const action = section ? () => navigate(href([section.path])) : actions[event.key];
    previous = event.key;
    if (!action) return;
    event.preventDefault();
    action();
  };
  addEventListener("keydown", onKey, { signal: view.signal });
}

/** Polls the node's status. @param {View} view @param {HTMLElement} indicator @param {HTMLElement} banner */
async function watchConnection(view, indicator, banner) {
  /** @param {import("./widgets.js").Tone} tone @param {string} title @param {string} detail */
  const indicate = (tone, title, detail) =>
    patch(indicator, h("i", { class: `dot ${tone}` }), h("div", {}, h("strong", {}, title), h("span", {}, detail)));
  while (!view.signal.aborted) {
    try {
      const { node, role, state, leader, problem } = await getStatus();
      const leaderless = state === "inactive";
      const effect = `Changes are not possible${role === "server" ? ", and the data comes from this node's own copy" : ""}.`;
      readLocally(leaderless);
      indicate(leaderless ? "waiting" : "good", `Connected to ${node}`, leaderless ? "No leader" : `Leader: ${leader}`);
      patch(banner, leaderless && notice("waiting", "This node has no leader", [effect, h("br"), capitalize(problem)]));
    } catch (error) {
      const help = "The page keeps trying. If the node is down, run clusterctl ui on another one.";
      indicate("bad", "Disconnected", "Reconnecting…");
      patch(banner, notice("bad", capitalize(messageOf(error)), help));
    }
    await view.pause(1000);
  }
}

/** A cluster without namespaces shows no choice. @param {HTMLElement} place */
async function offerNamespaces(place) {
  const names = await listNamespaces().catch(() => []);
  if (names.length === 0 && namespace() === "") return;
  const options = ["", "default", ...names].map((name) =>
    h("option", { value: name, selected: name === namespace() }, name || "All namespaces"),
  );
  const select = /** @type {HTMLSelectElement} */ (h("select", { "aria-label": "Namespace" }, options));
  select.addEventListener("change", () => chooseNamespace(select.value));
  place.after(select);
}

/** Returns the frame, and the element in it that holds the page. @param {View} view */
export function shell(view) {
  const main = h("main", { tabindex: -1 });
  const groups = Object.entries(GROUPS).map(([title, sections]) => {
    const links = sections
      .filter(({ path }) => canOpen(path))
      .map(({ path, label, icon: name }) => h("a", { href: href([path]) }, icon(name), label));
    return title && links.length > 0
      ? h("div", { role: "group", "aria-label": title }, h("span", {}, title), links)
      : links;
  });
  const navigation = h("nav", { "aria-label": "Sections" }, groups);
  const indicator = h("div", { class: "connection" });
  const banner = h("div", { class: "banner" });
  const markSection = () => {
    const [first = ""] = currentAddress().parts;
    const current = href([first === "start" ? "workflows" : first]);
    for (const link of navigation.querySelectorAll("a"))
      link.ariaCurrent = link.getAttribute("href") === current ? "page" : null;
    // On a phone the links are one row that scrolls.
    requestAnimationFrame(() => {
      const link = /** @type {HTMLElement | null} */ (navigation.querySelector("[aria-current]"));
      if (link) navigation.scrollLeft = link.offsetLeft - navigation.clientWidth / 2;
    });
  };
  addEventListener("hashchange", markSection, { signal: view.signal });
  markSection();
  listenToKeys(view);
  watchConnection(view, indicator, banner);
  const tools = h(
    "div",
    { class: "tools" },
    iconButton("Switch the theme", "theme", toggleTheme),
    iconButton("Keyboard shortcuts", "keyboard", showShortcuts),
    iconButton("Log out", "logout", () => during("Logging out…", logOut)),
  );
  const brand = h("a", { class: "brand", href: href([]) }, h("img", { src: "icon.svg", alt: "" }), "clusterd");
  const role =
    !canChange() && h("span", { class: "chip role" }, seesValues() ? "Read-only login" : "Names and states only");
  const sidebar = h("aside", { class: "sidebar" }, brand, navigation, role, indicator, tools);
  offerNamespaces(brand);
  return { element: h("div", { class: "app" }, sidebar, h("div", { class: "content" }, banner, main)), main };
}
