// The page of a pipeline with 300 samples, the workload and the control of an array, against one node. If SCREENSHOTS names a
// directory, pictures are saved there.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { after, before, it } from "node:test";
import axe from "axe-core";
import { describeRules } from "./rules.js";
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
process Copy(file: File) -> File { exec = ["cat", file]  stdout = file  output = "<b>copy.txt" }
workflow Copies(file: File, note: Text) -> File { Copy(file) }
workflow Gate() -> Bool { signal("open") as Bool }
job waits { type = batch  count = 2  cpu = 1000  exec = ["true"] }
job array { type = batch  count = 3  exec = ["sh", "-c", "test $CLUSTERD_TASK != 2"]  retries = 0 }`;
let browser, page;
const errors = [];

const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const button = (name) => page.getByRole("button", { name, exact: true });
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

it("groups the entries of the sidebar", async () => {
  const sidebar = page.getByRole("navigation", { name: "Sections" });
  await sidebar.getByRole("group", { name: "Services" }).getByRole("link", { name: "Routes" }).waitFor();
  assert.deepEqual(await sidebar.locator("span").allTextContents(), ["Work", "Services", "Data", "Monitoring"]);
  assert.deepEqual(await sidebar.locator("> a").allTextContents(), ["Overview"]);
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

it("shows each file of a value as a link, announces its download, and gives the command for all", async () => {
  await open("workflows/1");
  const result = page.locator(".values .card", { hasText: "Result" });
  await result.locator(".file-link").nth(299).waitFor();
  assert.match(await result.innerText(), /"s399", "counts": counts.txt \(5 B\)/);
  assert.doesNotMatch(await result.innerText(), /[0-9a-f]{64}/);
  const held = new Promise((resolve) => page.route("**/v1/files/*", resolve, { times: 1 }));
  const download = page.waitForEvent("download");
  await result.locator(".file-link").nth(298).click();
  await shows(".toast", "Downloading counts.txt (5 B)");
  await (await held).continue();
  assert.equal(fs.readFileSync(await (await download).path(), "utf8"), "s398\n");
  await page.getByText("Downloading").waitFor({ state: "detached" });
  const [program, ...words] = (await result.locator(".command").innerText()).split(" ");
  assert.equal(program, "clusterctl");
  await run(...words);
  assert.equal(fs.readdirSync(join(cluster.directory, words.at(-1))).length, 300);
});

it("resumes with Run again, and leaves text that looks like a file or markup as it is", async () => {
  const note = `F0_ ${JSON.stringify({ name: "x", size: 1, sha256: "0".repeat(64) })}`;
  const id = await run("workflow", "start", "Copies", "counts.flow", note);
  await run("workflow", "wait", id);
  await open(`workflows/${id}`);
  await page.getByRole("link", { name: "Run again" }).click();
  await page.getByLabel("Resume").check();
  await button("Start workflow").click();
  await shows(".values .file-link", "<b>copy.txt");
  await shows(".values", JSON.stringify(note));
  assert.equal(await page.locator(".values .file-link").count(), 2);
  const reused = await cluster.json("a", "sql", "SELECT source_instance FROM reused_call");
  assert.deepEqual(reused, [{ source_instance: Number(id) }]);
  await look("resumed");
});

it("keeps an instance, and ends that", async () => {
  const kept = () => cluster.json("a", "sql", "SELECT id FROM pi_instance WHERE keep_id = id");
  await open("workflows/1?tab=usage");
  await shows("h1", "Counts #1");
  await button("Keep").click();
  await shows(".facts", /Kept\s*Yes/);
  assert.deepEqual(await kept(), [{ id: 1 }]);
  await button("Stop keeping").click();
  await button("Delete").waitFor();
  assert.deepEqual(await kept(), []);
});

it("answers a signal of type Bool with one of two buttons", async () => {
  for (const answer of ["true", "false"]) {
    const id = await run("workflow", "start", "Gate");
    await open(`workflows/${id}`);
    await shows("h1", `Gate #${id}`);
    await button("Send it").click();
    await page.getByRole("dialog").getByLabel("Name").press("Control+Enter");
    await shows("dialog [role=alert]", "Choose true or false");
    assert.deepEqual(await page.locator("dialog button:visible").allInnerTexts(), ["Send true", "Send false", "Close"]);
    await button(`Send ${answer}`).click();
    assert.equal(await run("workflow", "wait", id), answer);
  }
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

it("pauses and resumes an array, and changes its priority", async () => {
  const id = await run("job", "dispatch", "waits");
  const paused = async () => (await cluster.json("a", "sql", "SELECT job FROM schedule WHERE paused")).length;
  await open(`jobs/${id}`);
  await button("Pause").click();
  await shows(".page-header .badge", "Paused");
  assert.equal(await paused(), 1);
  await button("Priority").click();
  await page.getByRole("spinbutton").fill("77");
  await button("Set priority").click();
  await shows(".facts", /Priority\s*77/);
  await look("paused");
  await button("Resume").click();
  await button("Pause").waitFor();
  assert.equal(await paused(), 0);
});

it("filters the workload by owner, name and node", async () => {
  const token = await run("token", "create", "lab", "--role", "write");
  const headers = { Authorization: `Bearer ${token}` };
  assert.ok((await fetch(`${cluster.url("a")}/v1/jobs/waits/dispatch`, { method: "POST", headers, body: "{}" })).ok);
  await open("workload");
  await shows("th", "Owner");
  await hasRows("main", 2);
  await page.getByRole("link", { name: "lab", exact: true }).click();
  await hasRows("main", 1);
  assert.equal(await page.getByLabel("Owner").inputValue(), "lab");
  await look("owner");
  for (const label of ["Job, workflow or process", "Node"]) {
    await page.getByLabel(label).fill("other");
    await shows(".empty", "There is no such work");
    await page.getByLabel(label).fill(label === "Node" ? "" : "waits");
    await shows("tbody tr", /waits.*lab/);
  }
});

it("shows the partitions and quotas below the workload", async () => {
  await run("partition", "set", "short", "--default", "--max-time", "2h", "--memory-per-cpu", "1G");
  await run("quota", "set", "--everyone", "--cpu", "64");
  await run("quota", "set", "daemon", "--gpus", "2");
  await open("workload");
  await shows("tbody tr", /short \(default\).*all.*2h.*1 GiB/);
  await shows("tbody tr", /everyone else.*64/);
  await shows("tbody tr", /daemon.*0 of 64.*0 of 2/);
  await look("policy");
});

describeRules(() => ({ cluster, page }));
