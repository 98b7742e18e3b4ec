// The problems of the cluster, or of one job, each with its whole remedy.
import { now } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize, duration } from "../lib/format.js";
import { href } from "../lib/view.js";
import { copyButton } from "../components/code.js";
import { icon } from "../components/icons.js";
import { muted } from "../components/widgets.js";

/** @typedef {import("../lib/api.js").Row} Row */

/** @param {Row} problem */
function addressOf({ kind, subject, instance, job }) {
  if (kind === "workflow_failing" && instance) return href(["workflows"], { process: subject, state: "failed" });
  if (instance) return href(["workflows", instance]);
  return job ? href(["jobs", job]) : undefined;
}

/** Only the title is a link, so that the rest can be selected. @param {Row} problem */
export function problemRow(problem) {
  const { kind, subject, severity, cause, remedy, since_ms: since, acknowledged_until_ms: until } = problem;
  const address = addressOf(problem);
  const acknowledged = until > now();
  const tone = acknowledged ? "neutral" : severity === "critical" ? "bad" : "waiting";
  const title = h("strong", {}, `${capitalize(kind.replaceAll("_", " "))}: ${subject}`);
  const parts = String(remedy)
    .split(/`([^`]*)`/)
    .map((part, i) => (i % 2 ? h("code", {}, part) : part));
  const age = since && muted(`For ${duration(Math.max(now() - since, 0))}`);
  const rest = acknowledged && muted(`Acknowledged for another ${duration(until - now())}`);
  return h(
    "div",
    { class: `problem ${tone}` },
    icon(tone === "bad" ? "alert" : tone),
    h(
      "div",
      {},
      h("div", { class: "heading" }, address ? h("a", { class: "row-link", href: address }, title) : title, age, rest),
      muted(capitalize(cause)),
      remedy && h("p", { class: "remedy" }, h("span", {}, parts), copyButton("Copy the remedy", remedy)),
    ),
  );
}
