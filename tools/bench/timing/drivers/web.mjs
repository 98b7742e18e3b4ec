// Opens pages of the web UI in headless Chromium. The time runs from the change of the address until the page has all
// its data and is laid out. The baseline is a page that puts SQLite's rows into a plain table.
// Steps may follow the address. "LABEL=TEXT" fills a field, and any other step clicks the button or box with that name.
// Then only the last click is timed, until the page shows a confirmation or has changed its address.
/* global document, location, window, MutationObserver, requestAnimationFrame */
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

function click(button) {
  const began = performance.now();
  return new Promise((resolve) => {
    const end = (message) => {
      observer.disconnect();
      document.body.getBoundingClientRect();
      const failed = Number(message?.classList.contains("bad") ?? false);
      resolve({ failed, seconds: (performance.now() - began) / 1000, output: message?.textContent ?? "" });
    };
    const observer = new MutationObserver(() => {
      const message = document.querySelector(".toast, form .notice.bad");
      if (message) end(message);
    });
    observer.observe(document.body, { childList: true, subtree: true });
    window.addEventListener("hashchange", () => end(), { once: true });
    button.click();
  });
}

async function press(address, steps) {
  const control = (name) =>
    ui
      .getByRole("button", { name, exact: true })
      .or(ui.getByRole("checkbox", { name, exact: true }))
      .last();
  const go = (hash) => ui.evaluate((hash) => (location.hash = hash), hash);
  await go(address);
  for (const step of steps.slice(0, -1)) {
    const [label, text] = step.split("=");
    if (text === undefined) await control(label).dispatchEvent("click");
    else
      await ui
        .getByLabel(new RegExp(`^${label}`))
        .last()
        .fill(text);
  }
  await control(steps.at(-1)).waitFor();
  await ui.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve))));
  const reply = await control(steps.at(-1)).evaluate(click);
  await go(IDLE);
  await ui.evaluate(() => document.querySelector(".toasts").replaceChildren());
  return reply;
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
ui.setDefaultTimeout(10_000);
const headers = { Authorization: `Bearer ${BENCH_TOKEN}` };
const { code } = await (await fetch(`http://${BENCH_NODE}/v1/login/codes`, { method: "POST", headers })).json();
await ui.goto(`http://${BENCH_NODE}/ui/#code=${code}`);
await ui.locator("nav").first().waitFor();
await ui.evaluate((idle) => (location.hash = idle), IDLE);
await plain.goto(`http://127.0.0.1:${BENCH_SQLITE_PORT}/`);

await serve((kind, text, ...steps) => {
  if (kind !== "page") return plain.evaluate(showRows, text);
  return steps.length > 0 ? press(text, steps) : ui.evaluate(openPage, [text, IDLE]);
});
await browser.close();
