// Tests the pages for many instances after an outage, and the requests, streams and links of one instance. The tests run
// in order and share one browser tab.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const ORDERS = 500;
const HOSTILE = '<img src=x onerror="window.attacked=1">\u202e\x1b[2J';
const ESCAPED = '<img src=x onerror="window.attacked=1">\\u202e\\u001b[2J';

const cluster = new Cluster(["a"]);
const outage = join(cluster.directory, "outage");
const errors = [];
let browser, page, worker;

const here = (name) => new URL(name, import.meta.url).pathname;
const run = (...words) => cluster.run("a", ...words);
const countOf = async (...filters) => Number(await run("workflow", "count", ...filters));
const open = (address) => page.goto(`${cluster.url("a")}/ui/#${address}`);
const button = (name) => page.getByRole("button", { name, exact: true });
const link = (name) => page.getByRole("link", { name, exact: true });
const input = (name) => page.getByLabel(name, { exact: true });
const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const chart = (title) => `.card:has(h2:text-is("${title}"))`;

async function confirm(name) {
  await button(name).click();
  await page.locator("dialog").waitFor({ state: "detached" });
}

async function register(source) {
  cluster.write("many.flow", source);
  await run("process", "register", "many.flow");
}

async function start(name, args, labels) {
  const token = fs.readFileSync(join(cluster.directory, "a", "token"), "utf8").trim();
  const query = new URLSearchParams({ labels: JSON.stringify(labels) });
  const response = await fetch(`${cluster.url("a")}/v1/workflows/${name}/start?${query}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${token}` },
    body: JSON.stringify(args),
  });
  assert.equal(response.status, 200);
  return (await response.json()).id;
}

describe("many instances in the web UI", () => {
  before(async () => {
    [browser] = await Promise.all([launchBrowser(), cluster.start()]);
    const env = { CLUSTERD_DATA_DIR: join(cluster.directory, "a"), PYTHONPATH: here("../../sdk/python") };
    const options = { env: { ...process.env, ...env }, stdio: "ignore" };
    worker = spawn("python3", ["-B", here("many_worker.py"), outage], options);
    await register("workflow Other(why: Text) -> () { fail why }");
    await until("the declarations", async () => (await run("process", "list")).includes("Checkout"));
    page = await (
      await browser.newContext({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" })
    ).newPage();
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("pageerror", (error) => errors.push(error.stack));
    await page.goto(await run("ui", "--no-browser"));
    await shows("h1", "Overview");
  });

  afterEach(async () => {
    if (process.env.SCREENSHOTS)
      await page.screenshot({ path: join(process.env.SCREENSHOTS, `many-${Date.now()}.png`) });
    assert.deepEqual(errors.splice(0), []);
    assert.equal(await page.evaluate(() => window.attacked), undefined);
  });

  after(async () => {
    await browser?.close();
    if (worker?.exitCode === null && worker.kill("SIGTERM")) await once(worker, "exit");
    await cluster.stop();
  });

  it("finds 500 failed instances by their error, and forks them in one action", async () => {
    await register('workflow Pay(order: Number) -> Number { fail f"the bank did not answer for order {order}" }');
    for (let first = 0; first < ORDERS; first += 50)
      await Promise.all(Array.from({ length: 50 }, (_, i) => start("Pay", { order: first + i }, { shop: "eu" })));
    await start("Other", { why: "out of stock" }, { shop: "eu" });
    await until("the failures", async () => (await countOf("--state", "failed")) === ORDERS + 1);
    await register("workflow Pay(order: Number) -> Number { order }");

    await open("/workflows");
    await shows(".matches", "501 failed");
    await page.locator(".error-group", { hasText: /^500.*did not answer for order \*/ }).click();
    await shows(".matches", "500 workflows");
    await page.getByRole("link", { name: /^Error: / }).waitFor();
    await button("Act on all that match").click();
    await button("Retry 500 workflows").waitFor();
    await input("Action").selectOption("fork");
    await confirm("Fork 500 workflows");
    await shows(".toast", "Forked 500 workflows");
    await until("the forks", async () => (await countOf("--state", "completed", "--label", "shop=eu")) === ORDERS);
    assert.equal(await countOf(), 2 * ORDERS + 1);

    await button("Act on all that match").click();
    await input("Action").selectOption("fork");
    await shows("dialog", "No matching workflow needs this");
    await button("Close").click();
  });

  it("forks a function from a call, after listing the results that may have been undone", async () => {
    cluster.write("outage", "");
    const id = await start("Checkout", { order: 7 }, {});
    await assert.rejects(run("workflow", "wait", `${id}`));
    fs.rmSync(outage);
    const [{ labels }] = await cluster.json("a", "workflow", "show", `${id}`);
    await open(`/workflows/${id}?call=2`);
    await button("Fork from here").click();
    await button("Fork workflow").click();
    await shows("dialog [role=alert]", "may have undone these results: reserve (1)");
    await input("Fork even if it reuses undone results or repeats work").check();
    await confirm("Fork workflow");
    await shows(".page-header .badge", "Completed");
    await shows(".values", `"${labels.hold}"`);
    await link(`hold=${labels.hold}`).click();
    await shows(".matches", "2 workflows");
  });

  it("lists the refusals of a bulk action, and keeps the outage in the charts", async () => {
    await open("/workflows?process=Other");
    await button("Act on all that match").click();
    await button("Retry 1 workflow").click();
    await shows("dialog [role=alert]", /1 refused.*cannot be retried/s);
    await button("Close").click();
    await open("/workflows?process=Pay&state=failed");
    await shows(".matches", "500 workflows");
    await button("Act on all that match").click();
    await input("Action").selectOption("delete");
    await confirm("Delete 500 workflows");
    await link("Show charts").click();
    await shows(chart("Failures"), "500 failed");
    await shows(chart("Rate"), "1,000 started");
    await shows(chart("Latency"), /Mean \d/);
    await shows(chart("Backlog"), "0 unfinished now");
  });

  it("sets and removes the limit of a queue", async () => {
    for (let i = 0; i < 3; i++) await run("workflow", "start", "Echo", "--queue", "talk/a");
    await open("/queues");
    await button("Limit a queue").click();
    await page.locator("dialog").getByLabel("Queue").fill("talk/*");
    await input("At a time").fill("2");
    await confirm("Set limit");
    await shows("tr", /talk\/a.*21$/);
    await button("Remove").click();
    await button("Remove").waitFor({ state: "detached" });
  });

  it("keeps labels, errors and replies as text, and sends a request", async () => {
    await start("Other", { why: HOSTILE }, { note: HOSTILE });
    await open("/workflows?process=Other");
    await shows(".error-group", ESCAPED);
    await page.locator(".chip.label", { hasText: ESCAPED }).click();
    await shows(".matches", "1 workflow");

    await open("/start/Echo");
    for (const [i, label] of ["room=a, b", "topic=news"].entries()) {
      await button("Add item to Labels").click();
      await input(`Labels[${i}]`).fill(label);
    }
    await input("Deadline").fill("1h");
    await button("Start workflow").click();
    await shows(".facts", /room=a, b.*topic=news.*Deadline/);
    await link("Requests").click();
    for (const text of [HOSTILE, ""]) {
      await button("Send a request").click();
      await input("Name").fill("say");
      await input("Value").fill(JSON.stringify(text));
      await confirm("Send request");
    }
    await shows("tr", new RegExp(`Replied${HOSTILE.length}`));
    await shows("tr", /Refusednothing to say/);
  });

  it("shows a stream as text, and creates and revokes a link", async () => {
    await link("Streams").click();
    await shows("[role=log]", ESCAPED);
    const [, id] = /workflows\/(\d+)/.exec(page.url());
    await run("workflow", "request", id, "say", '" and more"');
    await shows("[role=log]", `${ESCAPED} and more`);

    await link("Links").click();
    await button("Create link").click();
    const url = (await page.locator(".created-link pre").innerText()).trim();
    assert.equal((await (await fetch(url)).json()).id, Number(id));
    await button("Revoke links").click();
    await confirm("Revoke all links");
    assert.equal((await fetch(url)).status, 401);
  });

  it("lists the builds of a worker job, and the schedule that its code declares", async () => {
    const declare = (cron) =>
      `import clusterd; w = clusterd.Worker()\nasync def nightly(ctx: clusterd.Context) -> None: pass\n` +
      `w.workflow(schedule='${cron}')(nightly); w.run()`;
    for (const cron of ["0 3 1 1 *", "0 4 1 1 *"]) {
      const exec = JSON.stringify(["python3", "-B", "-c", declare(cron)]);
      const env = JSON.stringify({ PYTHONPATH: here("../../sdk/python") });
      cluster.write(
        "night.flow",
        `job night { type = worker  exec = ${exec}  env = ${env}  update = {min_healthy: 0s} }`,
      );
      await run("job", "run", "night.flow");
      await run("job", "rollout", "night", "--wait");
    }
    await open("/jobs/night");
    await link("Builds").click();
    await shows('tr:has-text("Build 2")', "Current");
    await shows('tr:has-text("Build 1")', "Sleeping");
    await open("/schedules");
    await shows('tr:has-text("Nightly.schedule")', "0 4 1 1 *");
    await run("job", "stop", "night");
  });

  it("links a reused step to its source", async () => {
    await register(`process Once() -> () { exec = ["true"]  cache = 1h }  workflow Cached() -> () { Once() }`);
    const source = await start("Cached", {}, {});
    await run("workflow", "wait", `${source}`);
    await open(`/workflows/${await start("Cached", {}, {})}?call=1`);
    await shows(".chip", "reused");
    await link(`#${source}, call 1`).click();
    await page.waitForURL(new RegExp(`workflows/${source}\\?call=1$`));
  });

  it("shows a backlog on the overview without counting its rows", async () => {
    await run("workflow", "terminate", "--all");
    await register(`process Unserved() -> () {}  workflow Stalls() -> () { Unserved() }
      process Nap() -> () { exec = ["sleep", "300"] }  workflow Naps() -> () { Nap() }`);
    const token = fs.readFileSync(join(cluster.directory, "a", "token"), "utf8").trim();
    const [headers, body] = [{ Authorization: `Bearer ${token}` }, JSON.stringify(Array(1000).fill({}))];
    for (let i = 0; i < 11; i++)
      await (await fetch(`${cluster.url("a")}/v1/workflows/Stalls/starts`, { method: "POST", headers, body })).json();
    const nap = await start("Naps", {}, {});
    const statements = [];
    page.on("request", (request) => statements.push(request.postData()));
    await open("/");
    await shows(".tile", "10,000+");
    await shows(".tile", /Steps running\s*1\s*11,000 waiting/);
    assert.doesNotMatch(statements.join(), /pi_instance AS i CROSS JOIN/);
    await run("workflow", "terminate", String(nap));
  });

  it("shows which event or failure started an instance, and why it waits", async () => {
    const token = fs.readFileSync(join(cluster.directory, "a", "token"), "utf8").trim();
    const post = async (path, body) => {
      const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(body) };
      return (await fetch(`${cluster.url("a")}/v1/${path}`, request)).json();
    };
    const ship = { name: "Ship", on: ["order.paid"], on_failure: "Alert", flow: { concurrency: 1 } };
    await post("declarations", { workflows: [ship, { name: "Alert" }] });
    const { id } = await post("workflows/Ship/start", {});
    await post("events/order.paid", {});
    await open(`/workflows/${id + 1}`);
    await shows("main", /Started by the event\s*order\.paid/);
    await shows("main", "The workflow declares a limit on its concurrency or rate.");
    await post("workflows/Ship/start?deadline=1ms&wait=30s", {});
    await open(`/workflows/${id + 3}`);
    await shows("main", new RegExp(`Handles the failure of\\s*#${id + 2}`));
  });
});
