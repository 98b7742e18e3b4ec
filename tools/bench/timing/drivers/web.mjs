// Opens pages of the web UI in headless Chromium. The time runs from the change of the address until the page has all
// its data and is laid out. The baseline is a page that puts SQLite's rows into a plain table.
/* global document, location, window, MutationObserver */
import { launchBrowser } from "../../../../tests/web/support.js";
import { serve } from "./serve.mjs";

const { BENCH_NODE, BENCH_TOKEN, BENCH_SQLITE_PORT } = process.env;
const IDLE = "#/none"; // No page has this address, so the browser rests there between calls.

function openPage([address, idle]) {
  const main = document.querySelector("main");
  const began = performance.now();
  return new Promise((resolve) => {
    const observer = new MutationObserver(() => {
      if (main.querySelector(".skeleton") || main.querySelector(".log-status")?.textContent === "Loading…") return;
      observer.disconnect();
      main.getBoundingClientRect();
      const seconds = (performance.now() - began) / 1000;
      const output = main.innerText;
      const failed = Number(output.includes("Cannot load this data"));
      window.addEventListener("hashchange", () => resolve({ failed, seconds, output }), { once: true });
      location.hash = idle;
    });
    observer.observe(main, { childList: true, subtree: true });
    location.hash = address;
  });
}

async function showRows(statements) {
  const began = performance.now();
  const rows = await (await fetch("/", { method: "POST", body: statements })).json();
  const table = document.body.appendChild(document.createElement("table"));
  for (const row of rows) {
    const line = table.insertRow();
    for (const value of Object.values(row)) line.insertCell().textContent = value;
  }
  table.getBoundingClientRect();
  const seconds = (performance.now() - began) / 1000;
  table.remove();
  return { seconds, output: "" };
}

const browser = await launchBrowser();
process.on("SIGTERM", () => browser.close().finally(() => process.exit()));
const [ui, plain] = [await browser.newPage(), await browser.newPage()];
const headers = { Authorization: `Bearer ${BENCH_TOKEN}` };
const { code } = await (await fetch(`http://${BENCH_NODE}/v1/login/codes`, { method: "POST", headers })).json();
await ui.goto(`http://${BENCH_NODE}/ui/#code=${code}`);
await ui.locator("nav").first().waitFor();
await ui.evaluate((idle) => (location.hash = idle), IDLE);
await plain.goto(`http://127.0.0.1:${BENCH_SQLITE_PORT}/`);

await serve((kind, text) => (kind === "page" ? ui.evaluate(openPage, [text, IDLE]) : plain.evaluate(showRows, text)));
await browser.close();
