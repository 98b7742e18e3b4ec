// An operator finds out why an instance on a crashing old build waits, and repairs it, against one node.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const cluster = new Cluster(["a"]);
const run = (...words) => cluster.run("a", ...words);
const rows = (statement) => cluster.json("a", "sql", statement);
const database = (name) => join(cluster.directory, name);
const WORKER = `
import os, sys, clusterd
if not os.path.exists(os.environ["DATABASE"]):
    sys.exit("cannot connect " + "to <the> database")
worker = clusterd.Worker()

@worker.workflow
async def order(ctx: clusterd.Context) -> str:
    await ctx.signal("approve")
    return "shipped by " + os.environ["CLUSTERD_BUILD"]

worker.run()
`;
let browser, page, stranded, moved;

const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const button = (name) => page.getByRole("button", { name, exact: true });
const link = (name) => page.getByRole("link", { name, exact: true });
const open = (address) => page.goto(page.url().replace(/#.*|$/, `#${address}`));

async function checkAccessibility() {
  await page.evaluate(axe.source);
  assert.deepEqual(await page.evaluate("axe.run('main').then((result) => result.violations.map(({ id }) => id))"), []);
}

async function deploy(name) {
  const env = { PYTHONPATH: fileURLToPath(new URL("../../sdk/python", import.meta.url)), DATABASE: database(name) };
  cluster.write(name, "");
  cluster.write(
    "shop.flow",
    `job shop { type = worker  exec = ["python3", "-B", "shop.py"]  files = ["shop.py"]  env = ${JSON.stringify(env)}
      idle = 200ms  backoff = 1h  backoff_max = 1h  update = {min_healthy: 0s} }`,
  );
  await run("job", "run", "shop.flow");
  await run("job", "rollout", "shop", "--wait");
}

before(async () => {
  await cluster.start(() => ["--http", "127.0.0.1:0"]);
  await run("setting", "set", "problem_after", "0s");
  cluster.write("shop.py", WORKER);
  await deploy("first.db");
  [stranded, moved] = [await run("workflow", "start", "Order"), await run("workflow", "start", "Order")];
  await until(
    "the orders to wait",
    async () => (await rows("SELECT 1 FROM pi_call WHERE kind = 'signal'")).length === 2,
  );
  await deploy("second.db");
  await until(
    "build 1 to sleep",
    async () => (await rows("SELECT tasks FROM worker_build WHERE build = 1"))[0].tasks === 0,
  );
  browser = await launchBrowser();
  page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(await run("ui", "--no-browser"));
});

after(async () => {
  await browser?.close();
  await run("job", "stop", "shop")
    .then(() => run("job", "wait", "shop"))
    .catch(() => {});
  await cluster.stop();
});

it("shows a crashing build and its instances as such", async () => {
  await shows("h1", "Overview");
  await open("/jobs/shop?tab=builds");
  await shows('tr:has-text("Build 1")', "Sleeping");
  fs.rmSync(database("first.db"));
  await run("workflow", "signal", stranded, "approve");
  await shows('tr:has-text("Build 1")', "Crashing");
  await shows(".notice.bad", "The tasks of build 1 keep failing");
  const healthy = await run("workflow", "start", "Order");
  await open("/workflows");
  await shows(`tr:has-text("#${healthy}")`, "Running");
  for (const id of [stranded, moved]) await shows(`tr:has-text("#${id}")`, "Stranded");
});

it("leads from the overview to the error, and repairs the build", async () => {
  await link("Overview").click();
  await page.locator(".problem", { hasText: "build 1 of job shop: its tasks keep failing" }).getByRole("link").click();
  await shows("h1", `Order #${stranded}`);
  await shows(".page-header", "Stranded");
  await checkAccessibility();
  await link("Show the build").click();
  await shows(".panel .log-output", "cannot connect to <the> database");
  await checkAccessibility();
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, "crashing-build.png") });

  await button("Correct the environment").click();
  await page.getByLabel("Variable", { exact: true }).fill("no name");
  await button("Set variable").click();
  await shows("dialog .notice", "is not the name of a variable");
  await page.getByLabel("Variable", { exact: true }).fill("DATABASE");
  await page.getByLabel("Value", { exact: true }).fill(database("second.db"));
  await button("Set variable").click();
  await shows(".panel tr", "second.db");
  assert.equal(await run("workflow", "wait", stranded), '"shipped by 1"');
});

it("lists the instances of a build, moves one, and shows the move", async () => {
  await link("1 unfinished").click();
  await shows(".matches", "2 workflows");
  await page.locator(`tr:has-text("#${moved}") a`).first().click();
  await shows(".facts", "shop@1 (old)");
  await button("Move").click();
  await button("Move workflow").click();
  await shows(".facts", "Build 1 → 2");
  await link("shop@2").waitFor();
});

it("says what a revert leaves behind", async () => {
  await open("/jobs/shop");
  await button("Revert").click();
  await shows("dialog", "Build 2 keeps its 2 unfinished workflows");
  await button("Revert job").click();
  await shows(".notice", "Build 2 was reverted, and still has 2 unfinished workflows");
  await link("Show them").click();
  await button("Act on all that match").click();
  await page.getByRole("button", { name: /^Move 2/ }).click();
  await until("the moves", async () => (await rows("SELECT 1 FROM pi_instance WHERE build = 2")).length === 0);
});
