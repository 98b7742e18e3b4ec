// The page of a pipeline with 300 samples, the workload and the retry of an array, against one node. If SCREENSHOTS names a
// directory, pictures are saved there.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import axe from "axe-core";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const cluster = new Cluster(["a"]);
const run = (...words) => cluster.run("a", ...words);
const SAMPLES = Array.from({ length: 300 }, (_, i) => `s${100 + i}`);
const REASON = `${"the read is cut off, ".repeat(15)}<b>at its very end</b>`;
const FLOW = `
import File
process Count(sample: Text) -> File {
  exec = ["sh", "-c", "test $0 != s277 -o -e $1 && echo $0 && exit; printf '\\\\033[31m' >&2; echo '${REASON}' >&2; exit 1", sample, "${cluster.directory}/fixed"]
  stdout = file  output = "counts.txt"  retries = 0
}
workflow Counts(samples: [Text]) -> [{sample: Text, counts: File}] {
  each sample in samples { {sample: sample, counts: Count(sample)} }
}
job array { type = batch  count = 3  exec = ["sh", "-c", "test $CLUSTERD_TASK != 2"]  retries = 0 }`;
let browser, page;
const errors = [];

const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const open = (address) => page.goto(`${page.url().split("#")[0]}#/${address}`);
const hasRows = (selector, number) =>
  until(`${number} rows`, async () => (await page.locator(`${selector} tbody tr`).count()) === number);

async function look(name) {
  await page.evaluate(axe.source);
  assert.deepEqual(await page.evaluate("axe.run('main').then((all) => all.violations.map(({ id }) => id))"), []);
  if (process.env.SCREENSHOTS)
    await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`), fullPage: true });
  assert.deepEqual(errors, []);
}

before(async () => {
  await cluster.start(() => ["--http", "127.0.0.1:0"]);
  cluster.write("counts.flow", FLOW);
  await run("process", "register", "counts.flow");
  await run("process", "pause", "Count");
  await run("workflow", "start", "Counts", JSON.stringify(SAMPLES));
  browser = await launchBrowser();
  page = await browser.newPage({ reducedMotion: "reduce" });
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("pageerror", (error) => errors.push(error));
  await page.goto(await run("ui", "--no-browser"));
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

it("shows equal waiting steps as one row, with their reason", async () => {
  await page.getByRole("link", { name: "Workload" }).click();
  await shows("tbody tr", /Count.*256.*local.*the process Count is paused/);
  await look("workload");
  await page.getByRole("link", { name: "Count in #1" }).click();
  await shows(".lead .attention", /Waiting steps.*Count and 255 more.*the process Count is paused/);
});

it("filters the steps, and leads with the whole error of the failed one", async () => {
  await page.getByLabel("Filter steps").fill("S27");
  await hasRows(".timeline", 10);
  await run("process", "resume", "Count");
  await shows(".lead .attention", /Failed steps.*s277/);
  await shows(".lead .attention td.reason", REASON);
  await page.getByLabel("Filter steps").fill("cut off");
  await hasRows(".timeline", 1);
  await shows(".notice", "The workflow failed");
  assert.doesNotMatch(await page.locator(".lead").first().innerText(), /\[31m/);
  await look("failed");
  await open("workflows");
  await shows("tbody tr", /Count \(call \d+\) failed.* … .*at its very end/);
  await open("workflows/1");
});

it("sums the usage, and offers the last of 300 files", async () => {
  cluster.write("fixed", "");
  await assert.rejects(run("workflow", "wait", "1"));
  await run("workflow", "retry", "1");
  await run("workflow", "wait", "1");
  await open("workflows/1?tab=usage");
  await shows(".card", /Totals of each process.*Count300\d.*s.*iB/);
  await page.getByRole("link", { name: "All files" }).click();
  await page.getByLabel("Filter files").fill("s399");
  await hasRows("main", 1);
  const download = page.waitForEvent("download");
  await page.locator("tbody").getByRole("button", { name: "counts.txt" }).click();
  assert.equal(fs.readFileSync(await (await download).path(), "utf8"), "s399\n");
  await look("files");
});

it("retries the tasks that an array did not complete", async () => {
  await assert.rejects(run("job", "dispatch", "array", "--wait"));
  await open("jobs/1");
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await page.getByRole("button", { name: "Retry job" }).click();
  await page.waitForURL(/jobs\/2$/);
  assert.deepEqual(await cluster.json("a", "sql", "SELECT retried_by FROM job WHERE id = 1"), [{ retried_by: 2 }]);
  await assert.rejects(run("job", "wait", "2"));
});
