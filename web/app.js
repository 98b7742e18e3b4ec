// The entry point of the web UI: logs in, then shows the page that the address names.
import { canOpen, isLoggedIn, logIn, messageOf, session } from "./lib/api.js";
import { replace } from "./lib/dom.js";
import { restoreScroll } from "./lib/scroll.js";
import { View, currentAddress, href } from "./lib/view.js";
import { toasts } from "./components/dialog.js";
import { shell } from "./components/shell.js";
import { applyTheme } from "./components/theme.js";
import { empty, link, pageHeader } from "./components/widgets.js";
import { activityPage } from "./pages/activity.js";
import { backupsPage } from "./pages/backups.js";
import { coordinationPage } from "./pages/coordination.js";
import { definitionPage, definitionsPage } from "./pages/definitions.js";
import { eventsPage } from "./pages/events.js";
import { instancePage } from "./pages/instance.js";
import { instancesPage } from "./pages/instances.js";
import { jobPage } from "./pages/job.js";
import { jobsPage } from "./pages/jobs.js";
import { keysPage } from "./pages/keys.js";
import { loginPage } from "./pages/login.js";
import { logsPage } from "./pages/logs.js";
import { overviewPage } from "./pages/overview.js";
import { networksPage, projectsPage, routesPage } from "./pages/projects.js";
import { queuesPage } from "./pages/queues.js";
import { schedulesPage } from "./pages/schedules.js";
import { sqlPage } from "./pages/sql.js";
import { startPage } from "./pages/start.js";
import { usagePage } from "./pages/usage.js";
import { volumesPage } from "./pages/volumes.js";
import { workersPage } from "./pages/workers.js";
import { workloadPage } from "./pages/workload.js";

/** @typedef {(view: View, id: string) => import("./lib/dom.js").Content} Page */

/** By the first part of the path; "/*" stands for a second part. @type {Map<string, Page>} */
const PAGES = new Map([
  ["", overviewPage],
  ["workflows", instancesPage],
  ["workflows/*", instancePage],
  ["charts", activityPage],
  ["queues", queuesPage],
  ["events", eventsPage],
  ["workers", workersPage],
  ["start", startPage],
  ["start/*", startPage],
  ["definitions", definitionsPage],
  ["definitions/*", definitionPage],
  ["jobs", jobsPage],
  ["jobs/*", jobPage],
  ["workload", workloadPage],
  ["usage", usagePage],
  ["logs", logsPage],
  ["projects", projectsPage],
  ["routes", routesPage],
  ["networks", networksPage],
  ["schedules", schedulesPage],
  ["volumes", volumesPage],
  ["backups", backupsPage],
  ["coordination", coordinationPage],
  ["keys", keysPage],
  ["sql", sqlPage],
]);

/** @type {Page} */
const missingPage = () => [
  pageHeader("Not found"),
  empty("search", "There is no page at this address", link(href([]), "Go to the overview")),
];

/** @type {Page} */
const closedPage = () => [
  pageHeader("Not available"),
  empty("lock", "This page needs the role read", "Your login sees only names and states."),
];

/** @type {{view: View, main: HTMLElement} | null} The frame around the pages, while the user is logged in. */
let frame = null;
/** @type {{view: View, path: string} | null} */
let page = null;

function closePages() {
  frame?.view.close();
  page?.view.close();
  frame = page = null;
}

/** @param {string} [problem] Why the last login failed or ended. */
function show(problem) {
  if (!isLoggedIn()) {
    closePages();
    replace(
      document.body,
      loginPage(problem, () => show()),
    );
    return;
  }
  if (frame === null) {
    const view = new View();
    const { element, main } = shell(view);
    frame = { view, main };
    replace(document.body, element, toasts);
  }
  const { parts } = currentAddress();
  const path = href(parts);
  if (page?.path === path) {
    page.view.refresh();
    return restoreScroll(false);
  }
  page?.view.close();
  page = { view: new View(), path };
  const wanted = PAGES.get(parts.map((part, i) => (i === 0 ? part : "*")).join("/"));
  const build = wanted === undefined ? missingPage : canOpen(parts[0] ?? "") ? wanted : closedPage;
  frame.main.focus({ preventScroll: true });
  replace(frame.main, build(page.view, parts[1] ?? ""));
  restoreScroll(true);
}

/** `clusterctl ui` opens the page with "#code=CODE". The code is removed from the address before it is used. */
async function route() {
  const code = /^#code=(.*)$/.exec(location.hash)?.[1];
  if (code === undefined) return show();
  history.replaceState(null, "", href([]));
  const problem = await logIn(code).then(() => undefined, messageOf);
  closePages();
  show(problem);
}

applyTheme();
addEventListener("hashchange", route);
// Logging in or out in one tab applies to all of them.
addEventListener("storage", ({ key }) => {
  applyTheme();
  if (key === "clusterd.role") closePages();
  if (key === "clusterd.role" || isLoggedIn() !== (frame !== null)) show();
});
session.addEventListener("logout", (event) => show(/** @type {CustomEvent} */ (event).detail ?? undefined));
// After the first click of a double click, another button may be under the pointer, such as Resume in place of Pause.
addEventListener(
  "click",
  (event) => {
    if (event.detail < 2 || !(event.target instanceof Element && event.target.closest("button"))) return;
    event.preventDefault();
    event.stopPropagation();
  },
  { capture: true },
);
route();
