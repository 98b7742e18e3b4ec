// An operator finds the services that leak memory or crash, and sends a signal of the wrong type, against one node. If
// SCREENSHOTS names a directory, pictures of both themes are saved there.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { timestamp } from "../../web/lib/format.js";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const cluster = new Cluster(["a"]);
const run = (...words) => cluster.run("a", ...words);
const SERVICES = ["api", "auth", "billing", "cache", "mail", "media", "queue", "search", "shop", "web"];
// It holds 40 MiB until the test has seen that in a sample, and then exceeds its limit.
const LEAK = `
import os, sys, time
held = b"x" * (40 << 20)
while not os.path.exists(sys.argv[1]):
    time.sleep(0.1)
more = b"x" * (60 << 20)
time.sleep(200)
`;
const WORKER = `
import clusterd
worker = clusterd.Worker()

@worker.workflow
async def invoice(ctx: clusterd.Context, amount: int) -> int:
    return amount

@worker.workflow
async def order(ctx: clusterd.Context) -> int:
    amount = await ctx.signal("amount", int)
    return await ctx.start(invoice, amount) if await ctx.signal("approved", bool) else 0

worker.run()
`;
let browser, page;
const errors = [];

const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const button = (name) => page.getByRole("button", { name, exact: true });
const link = (name) => page.getByRole("link", { name, exact: true });
const sampled = async (name) => (await cluster.json("a", "top")).jobs.find(({ job }) => job === name);
const service = (name, exec) =>
  `job ${name} { type = service  exec = ${JSON.stringify(exec)}  cpu = 0.01  memory = "64MiB"  backoff = 10ms
    update = {min_healthy: 0s, drain: 0s} }`;

async function deploy(text) {
  cluster.write("jobs.flow", text);
  await run("job", "run", "jobs.flow");
}

async function look(name) {
  await page.evaluate(axe.source);
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    assert.deepEqual(await page.evaluate("axe.run('main').then((all) => all.violations.map(({ id }) => id))"), []);
    if (process.env.SCREENSHOTS)
      await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}-${colorScheme}.png`), fullPage: true });
  }
  assert.deepEqual(errors, []);
}

before(async () => {
  await cluster.start(() => ["--http", "127.0.0.1:0"]);
  await run("setting", "set", "problem_after", "0s");
  await deploy(SERVICES.map((name) => service(name, ["sleep", "200"])).join("\n"));
  browser = await launchBrowser();
  page = await browser.newPage({ permissions: ["clipboard-read", "clipboard-write"] });
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("pageerror", (error) => errors.push(error));
  await page.goto(await run("ui", "--no-browser"));
});

after(async () => {
  await browser?.close();
  await Promise.allSettled([...SERVICES, "orders", "broken"].map((name) => run("job", "stop", name)));
  await cluster.stop();
});

it("finds an instance by a part of its key, and refuses a signal that its function would drop", async () => {
  const env = { PYTHONPATH: fileURLToPath(new URL("../../sdk/python", import.meta.url)) };
  cluster.write("orders.py", WORKER);
  await deploy(`job orders { type = worker  exec = ["python3", "-B", "orders.py"]  files = ["orders.py"]
    env = ${JSON.stringify(env)}  update = {min_healthy: 0s} }`);
  await run("job", "rollout", "orders", "--wait");
  const id = await run("workflow", "start", "Order", "--key", "order/acme/4711");
  await run("workflow", "start", "Order", "--key", "order/other/4712");
  await link("Workflows").click();
  await shows("td", "order/other");
  await page.getByLabel("Part of a key").fill("ACME");
  await page.getByText("order/other").waitFor({ state: "detached" });
  await page.getByText("order/acme/4711").click();
  await button("Send it").click();
  await shows("dialog .type", /^int, as JSON/);
  await page.getByLabel("Value").fill("ten");
  await button("Send signal").click();
  await shows("dialog [role=alert]", /^Value is not valid JSON/);
  await page.getByLabel("Value").fill('"ten"');
  await button("Send signal").click();
  await shows("dialog [role=alert]", /did not take this signal.*int/);
  await look("signal");
  await page.getByLabel("Value").fill("10");
  await button("Send signal").click();
  await shows(".notice", "Waiting for the signal approved");
  await button("Send it").click();
  await button("Send true").click();
  assert.equal(await run("workflow", "wait", id), "10");
});

it("shows that a child is kept with its parent", async () => {
  await button("Keep").click();
  await button("Stop keeping").waitFor();
  await link("Children").click();
  await page.locator("a.row-link", { hasText: "Invoice" }).click();
  await shows(".facts", /Kept\s*With #1/);
  assert.deepEqual(await page.locator(".page-header button").allInnerTexts(), ["Fork"]);
});

it("shows which service was killed for memory, and since which deployment", async () => {
  await until("a sample of version 1", () => sampled("media"));
  await deploy(service("media", ["python3", "-c", LEAK, join(cluster.directory, "leak")]));
  await until("a sample of the leak", async () => (await sampled("media"))?.memory > 40 << 20);
  cluster.write("leak", "");
  await until("a kill", async () => (await cluster.json("a", "top", "media", "--since", "1h")).jobs[0].kills > 0);

  await link("Overview").click();
  await shows(".notice", /kills? for memory in the last day: media/);
  await link("Show usage").click();
  await shows("tbody tr:first-child", /media.*\d+ kills? since version 2, deployed \d\d-\d\d \d\d:\d\d.*MiB/);
  assert.equal(await page.locator("tbody tr", { hasText: "since version" }).count(), 1);
  await look("usage");
  await link("media").click();
  await shows("[aria-current]", "Hour");
  await look("usage-job");
  const versions = await cluster.json("a", "sql", "SELECT registered_ms FROM process WHERE name = 'media'");
  const times = versions.map(({ registered_ms }) => timestamp(registered_ms).slice(5, 19));
  for (const span of ["Week", "Day", "Hour"]) {
    await link(span).click();
    await shows("footer", { Week: "peak of 30m", Day: "peak of 5m", Hour: "peak of 10s" }[span]);
    const tips = await page.getByRole("img", { name: "Memory over time" }).locator("title").allTextContents();
    assert.match(tips.join(), /[4-9]\d(\.\d)? MiB peak/);
    times.forEach((time, i) => assert.ok(tips.join().includes(`${time}: media version ${i + 1} deployed`), span));
    assert.match(tips.join(), /media version 2 deployed.*kills? of version 2 for memory/s);
    assert.match((await page.locator(".chart").first().locator(".mark text").allTextContents()).join(), /v1.*v2/);
    if (span === "Day") await look("usage-day");
  }

  // A second node with the same samples doubles the kills, but no peak.
  let kills;
  await page.route("**/v1/usage?*", async (route) => {
    const json = await (await route.fetch()).json();
    kills = 2 * json.jobs[0].kills;
    await route.fulfill({ json: { ...json, jobs: [json.jobs[0], { ...json.jobs[0], node: "b" }] } });
  });
  await link("Week").click();
  await shows("footer", "peak of 30m");
  assert.match((await page.locator("tbody tr").allTextContents()).join("|"), RegExp(`^mediaa, b${kills} kills[^|]*$`));
  const peak = await page.locator("td.number").first().textContent();
  assert.ok((await page.locator(".chart title").allTextContents()).join().includes(`${peak} peak`));
  await page.unrouteAll({ behavior: "wait" });
  await link("Overview").click();
  await page.locator("a.row-link", { hasText: "leader" }).click();
  await shows("h1", "Node a");
  await page.locator(".mark.bad").first().waitFor({ state: "attached" });
});

it("shows a whole remedy, and copies it", async () => {
  const problem = async () => (await cluster.json("a", "problems")).find(({ kind }) => kind === "service_crashing");
  const { remedy } = await until("the problem", problem);
  await link("Overview").click();
  const shown = page.locator(".remedy", { hasText: remedy.replaceAll("`", "") });
  assert.ok(await shown.locator("span").evaluate((text) => text.scrollWidth <= text.clientWidth));
  await shown.getByRole("button", { name: "Copy the remedy" }).click();
  await shows(".toast", "Copied");
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), remedy);
});

it("lists a failed service among the current jobs, and an acknowledged problem last", async () => {
  await deploy(`job dead { type = service  exec = ["false"]  cpu = 0.01  retries = 0 }`);
  await shows(".problem.bad", "Service failed: dead");
  await shows(".remedy code", /^clusterctl logs \d+$/);
  await run("problems", "acknowledge", "service_failed", "dead");
  await shows(".problem.neutral:last-child", "Service failed: dead");
  await shows("header", /Needs attention\s*\d+ problems?, and 1 acknowledged/);
  await look("overview");
  await link("Jobs").click();
  await shows("tr", /dead #\d+\s*Failed/);
  await look("jobs");
});

it("shows a service's problem as its badge, and starts a stopped job again", async () => {
  const script = `until [ -e ${join(cluster.directory, "crash")} ]; do sleep 0.1; done; exit 1`;
  await deploy(`job broken { type = service  exec = ["sh", "-c", "${script}"]  cpu = 0.01  backoff = 50ms
    update = {min_healthy: 0s}  project = {name: "store", service: "db"} }`);
  await run("job", "rollout", "broken", "--wait");
  cluster.write("crash", "");
  await link("Projects").click();
  await shows("h2", /store\s*Crashing/);
  await shows("tr", /db\s*Crashing/);
  await link("Jobs").click();
  await shows("tr", /api #\d+\s*Running/);
  await page.locator("tr", { hasText: /broken #\d+\s*Crashing/ }).click();
  await shows(".page-header", /broken.*Crashing/);
  await shows(".remedy", "clusterctl");
  await look("crashing");

  await link("Jobs").click();
  await page.locator("tr", { hasText: "api #" }).click();
  await button("Stop").click();
  await button("Stop job").click();
  await button("Start").click();
  await button("Start job").click();
  await shows(".page-header", /api.*Running/);
  const jobs = await cluster.json("a", "sql", "SELECT state FROM job WHERE name = 'api' ORDER BY id");
  assert.deepEqual(jobs, [{ state: "stopped" }, { state: "running" }]);
});

it("shows what a node holds, and drains it", async () => {
  const drain = async () => (await cluster.json("a", "node", "holdings", "a")).drain;
  const confirm = (name) => page.getByRole("dialog").getByRole("button", { name }).click();
  await link("Overview").click();
  await page.locator("a.row-link", { hasText: "leader" }).click();
  await shows("dd", "A vote");
  await page.getByRole("button", { name: "Drain" }).click();
  await look("node-drain");
  await confirm("Drain");
  await until("the drain", drain);
  await page.getByRole("button", { name: "Cancel drain" }).click();
  await confirm("Use again");
  await until("its end", async () => (await drain()) === "");
});
