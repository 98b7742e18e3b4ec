// Tests the pages of the web UI that need only one node, and then checks every page with long names: with axe-core in
// both themes, and at the width of a phone. The tests run in order and share one browser tab. If SCREENSHOTS names a
// directory, the last test saves a picture of each page there.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import axe from "axe-core";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const NODE = "node-with-a-long-name-in-rack-17";
const LONG_WORKFLOW = "ReconcileQuarterlyInvoicesOfAllSubsidiariesWithTheGeneralLedgerAndTheBankStatements";
const LONG_JOB = "synchronize_the_product_catalog_with_every_regional_storefront";
const LONG_TEXT = "customer/eu-central/".repeat(6);
const [DESKTOP, PHONE] = [
  { width: 1280, height: 800 },
  { width: 375, height: 700 },
];

const cluster = new Cluster([NODE]);
const errors = [];
/** Instances that later tests look at again. */
const ids = {};
let browser, page, worker;

const here = (name) => new URL(name, import.meta.url).pathname;
const run = (...words) => cluster.run(NODE, ...words);
const start = (...words) => run("workflow", "start", ...words);
const finish = async (...words) => {
  const id = await start(...words);
  await run("workflow", "wait", id).catch(() => {});
  return id;
};
const column = async (statement) => (await cluster.json(NODE, "sql", statement)).map((row) => Object.values(row)[0]);
const open = (address) => page.goto(`${cluster.url(NODE)}/ui/#${address}`);
const button = (name) => page.getByRole("button", { name, exact: true });
const link = (name) => page.getByRole("link", { name, exact: true });
const input = (name) => page.getByLabel(name, { exact: true });
const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const stateIs = (state) => shows(".page-header .badge", state);
const rowsAre = (count) =>
  until(`${count} rows`, async () => (await page.locator("main tbody tr:not(.attention *)").count()) === count);

async function confirm(name) {
  await button(name).click();
  await page.locator("dialog").waitFor({ state: "detached" });
}

async function runJob(name, settings) {
  cluster.write("job.flow", `job ${name} { ${settings} }`);
  await run("job", "run", "job.flow");
}

function startWorker(...words) {
  const env = { CLUSTERD_DATA_DIR: join(cluster.directory, NODE), PYTHONPATH: here("../../sdk/python") };
  worker = spawn("python3", ["-B", here("worker.py"), ...words], { env: { ...process.env, ...env }, stdio: "ignore" });
}

async function stopWorker() {
  if (worker?.exitCode === null && worker.kill("SIGTERM")) await once(worker, "exit");
  worker = undefined;
}

/** The pairs of labels and nodes of the graph that overlap. */
const overlaps = () =>
  page.locator(".graph .edge-label, .graph .node").evaluateAll((elements) => {
    const boxes = elements.map((element) => [element.textContent, element.getBoundingClientRect()]);
    const meet = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    return boxes.flatMap(([text, a], i) =>
      boxes.slice(i + 1).flatMap(([other, b]) => (meet(a, b) ? `${text}, ${other}` : [])),
    );
  });

/** Whether the page, or a table other than the result of a query, needs to be scrolled sideways. */
const overflows = () =>
  page
    .locator("html, .table:not(.results *)")
    .evaluateAll((all) => all.some((one) => one.scrollWidth > one.clientWidth));

/** The serious violations on the current page. The dark theme changes only colors, so only their rules run again. */
const violations = () =>
  page.evaluate(async () => {
    const found = [];
    for (const theme of ["dark", "light"]) {
      document.documentElement.dataset.theme = theme;
      const rules = theme === "dark" ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
      const result = await window.axe.run({ ...rules, resultTypes: ["violations"], preload: false });
      for (const { id, impact, nodes } of result.violations)
        if (impact === "serious" || impact === "critical")
          found.push(`${theme}: ${id}: ${nodes[0].html.slice(0, 200)} ${nodes[0].failureSummary}`);
    }
    return found;
  });

describe("the pages of the web UI", () => {
  before(async () => {
    [browser] = await Promise.all([launchBrowser(), cluster.start()]);
    await until(
      "the newest state machine version",
      async () => (await cluster.json(NODE, "status")).machine_version >= 4,
    );
    await run("process", "register", here("pages.flow"));
    page = await (await browser.newContext({ viewport: DESKTOP, reducedMotion: "reduce" })).newPage();
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("pageerror", (error) => errors.push(error.stack));
    await page.goto(await run("ui", "--no-browser"));
    await shows("h1", "Overview");
  });

  afterEach(() => assert.deepEqual(errors.splice(0), []));

  after(async () => {
    await browser?.close();
    await stopWorker();
    for (const job of [LONG_JOB, "feed"]) await run("job", "stop", job, "--wait").catch(() => {});
    await cluster.stop();
  });

  it("marks undo calls, offers no retry that would be refused, and leaves room for errors", async () => {
    ids.undone = await finish(LONG_WORKFLOW, "true", "--key", LONG_TEXT, "--label", `customer=${LONG_TEXT}`);
    await open(`/workflows/${ids.undone}`);
    await shows("[role=alert]", "cannot be retried");
    assert.equal(await button("Retry").count(), 0);
    await rowsAre(3);
    assert.deepEqual(
      await page
        .locator(".timeline .row-link:has(.purpose)")
        .allInnerTexts()
        .then((all) => all.map((text) => text.replace(/\s/g, ""))),
      ["undoSay"],
    );
    await link("Graph").click();
    await shows(".node.minor text", /^if$/);
    assert.deepEqual(await overlaps(), []);
    await open("/workflows");
    assert.ok((await page.locator("td.fill", { hasText: "no room" }).boundingBox()).width >= 200);
  });

  it("shows what the attempts of an instance have used", async () => {
    const [id] = await column("SELECT min(instance) FROM attempt_usage WHERE name = 'Say'");
    await open(`/workflows/${id}`);
    await page.getByLabel("Tab").getByRole("link", { name: "Usage" }).click();
    await shows("tr", /Say.*[\d.]+ [KM]iB/);
  });

  it("filters events, and emits one again", async () => {
    await run("workflow", "emit", "order.paid", '"first"', "--key", "a");
    await run("workflow", "emit", "order.paid", '"second"', "--key", "b");
    await open("/events?name=order.paid&key=a&within=3600000");
    await shows("tbody", /^(?!.*second).*first/s);
    await button("Emit again").click();
    await page.locator("dialog").getByRole("button", { name: "Emit again" }).click();
    await shows("tbody", /first.*first/s);
  });

  it("shows queues, phases and unconsumed signals, and builds a signal's form from its type", async () => {
    const first = await start("Review", "--queue", LONG_TEXT);
    await open("/start/Review");
    await input("Queue").fill(LONG_TEXT);
    await button("Start workflow").click();
    await stateIs("Queued");
    ids.review = page.url().split("/").pop();
    await run("workflow", "signal", ids.review, "reply", '"early"');
    await shows(".card:has(h2:text('no wait has consumed'))", '"early"');
    await link("Queues").click();
    await shows("tr", new RegExp(`Review #${first}.*1$`));
    await link(`Review #${first}`).click();
    await link("Graph").click();
    await shows(".edge-label", "returned_to_the");
    assert.deepEqual(await overlaps(), []);
    await button("Send it").click();
    await input("Value.verdict").selectOption("approved_without_changes");
    await button("Send signal").click();
    await shows("[role=alert]", "Enter a value for Value.score");
    await input("Value.score").fill("4.5");
    await confirm("Send signal");
    assert.deepEqual(JSON.parse(JSON.parse(await run("workflow", "wait", first))), {
      verdict: "approved_without_changes",
      score: 4.5,
      comment: null,
    });
    await button("Delete").click();
    await confirm("Delete workflow");
    await shows("h1", "Workflows");
    assert.deepEqual(await column(`SELECT id FROM pi_instance WHERE id = ${first}`), []);
  });

  it("searches by key prefix and by argument, and acts on a selection", async () => {
    await Promise.all([7, 77].map((id) => finish("Quick", `{"id": ${id}}`, "--key", `order/${id}`)));
    const waiting = await start("Review", "--key", "order/late", "--delay", "1h");
    const failed = await finish("Fail", "x", "--key", "order/failed");
    await open("/workflows");
    await input("Argument: value or name=value").fill("id=7");
    await rowsAre(1);
    await shows("td", '{"id": 7}');
    await open("/workflows?state=delayed");
    await link(`Review #${waiting}`).waitFor();
    await rowsAre(1);
    await open("/workflows");
    await input("Part of a key, or number").fill("rder/");
    await rowsAre(4);
    await input("Select all on this page").click();
    await button("Retry 1").click();
    await confirm("Retry 1 workflow");
    assert.deepEqual(await column("SELECT instance FROM pi_history WHERE kind = 'retried'"), [Number(failed)]);
    await button("Cancel 1").click();
    await confirm("Cancel 1 workflow");
    await shows("td", "Cancelled");
    await button("Delete 2").click();
    await confirm("Delete 2 workflows");
    await rowsAre(2);
    await open("/workflows?state=failed");
    await input(`Select #${ids.undone}`).click();
    await button("Delete 1").waitFor();
    assert.equal(await button("Retry 1").count(), 0);
  });

  it("says that an action on all matches of a number goes by key", async () => {
    await finish("Fail", "x", "--key", "numbered/987");
    await open("/workflows?key=987");
    await button("Act on all that match").click();
    await shows("dialog", "not on workflow #987");
    await button("Close").last().click();
  });

  it("retries a selection oldest first, and shows the warning of a signal to a clean-up", async () => {
    const failed = [await finish("Fail", "x", "--key", "turn/1"), await finish("Fail", "x", "--key", "turn/2")];
    await open("/workflows");
    await input("Part of a key, or number").fill("turn/");
    await shows("td", "turn/1"); // The previous list may also have two rows.
    await rowsAre(2);
    await input("Select all on this page").click();
    await button("Retry 2").click();
    await confirm("Retry 2 workflows");
    assert.deepEqual(
      await column(`SELECT instance FROM pi_history WHERE kind = 'retried' AND instance >= ${failed[0]} ORDER BY seq`),
      failed.map(Number),
    );

    cluster.write("tidy.flow", 'workflow Tidy() -> () { signal("go") as () finally sleep(1h) }');
    await run("process", "register", "tidy.flow");
    const old = await start("Tidy", "--key", "tidy");
    await run("workflow", "cancel", old);
    await open(`/workflows/${old}`);
    await button("Signal").click();
    await confirm("Send signal");
    await shows(".toast", "may never be received");
    const next = await start("Tidy", "--key", "tidy", "--reuse-key");
    await open(`/workflows/${next}`);
    await shows(".notice", "Waiting for the previous workflow with its key");
    for (const id of [next, old]) await run("workflow", "terminate", id);
  });

  it("shows a workflow function: its form, worker, waits, published values, children and tracebacks", async () => {
    startWorker();
    await open("/workers");
    await shows("tr", `pid ${worker.pid}`);
    await link("Shipment").click();
    await shows("h2", "Declaration");
    await link("Start").click();
    for (const [i, text] of ["one", "two"].entries()) {
      await button("Add item to texts").click();
      await input(`texts[${i}]`).fill(text);
    }
    await input("speed").selectOption("next-day");
    await input("note is null").check();
    await button("Start workflow").click();
    await shows(".published", /"next-day".*null/);
    ids.function = page.url().split("/").pop();
    assert.equal(await link("Graph").count(), 0);

    await stopWorker();
    await button("Send it").click();
    await confirm("Send signal");
    await shows(".notice", "No worker serves Shipment");
    startWorker("renamed");
    await shows("[role=alert]", /cannot continue.*renamed/s);
    await button("Try now").click();
    await shows(".toast", "Offered to the workers again");
    await stopWorker();
    startWorker();
    await stateIs("Failed");
    await shows(".traceback", "worker.py");
    await link("Children").click();
    await page.locator("tr", { hasText: "Failed" }).getByRole("link").click();
    await link("Show the failed call").click();
    await shows(".panel section:has(h3:text('Traceback'))", "in weigh");
    await shows(".panel .log-output", "weighing 'two'");
    ids.child = /workflows\/(\d+)/.exec(page.url())[1];
    await link(`#${ids.function}`).click();
    await link("Timeline").click();
    await page.getByRole("link", { name: "failed child Parcel" }).click();
    await link(`#${ids.child}`).waitFor();
  });

  it("runs, pauses and resumes a schedule, and lists its skipped times", async () => {
    await runJob(`nightly_${LONG_JOB}`, 'type = periodic  schedule = "0 2 29 2 *"  exec = ["true"]');
    await open("/schedules");
    await button("Run now").click();
    await confirm("Start a run");
    await page.locator(".runs a.good").waitFor();
    await button("Pause").click();
    await shows("td", "Paused");
    await runJob(`nightly_${LONG_JOB}`, 'type = periodic  schedule = "@every 1s"  exec = ["true"]');
    await page.locator(".row-link").click();
    await link("Skipped times").click();
    await shows("td", "Paused");
    await runJob(`nightly_${LONG_JOB}`, 'type = periodic  schedule = "0 2 29 2 *"  exec = ["true"]');
    await button("Resume").click();
    await stateIs("Running");
  });

  it("shows what a task uses, and measures its volume", async () => {
    const script = "head -c 100000 /dev/urandom >data/file; echo written; exec sleep 300";
    await runJob(
      LONG_JOB,
      `type = service  ports = ["http"]  volumes = {data: "data"}  exec = ["sh", "-c", "${script}"]`,
    );
    await open(`/jobs/${LONG_JOB}`);
    await link("Task 0").click();
    await shows(".log-output", "written");
    await shows(".panel .facts", /CPU\d.*Memory[\d.]+ [KM]iB.*Volumesdata/);
    await link("Volumes").click();
    await shows("tr", /data\.0.*In use/);
    await button("Measure").click();
    await shows("td", /\d KiB/);
  });

  it("shows who holds a lock, who waits for it, and who uses a topic", async () => {
    await link("Coordination").click();
    await shows(".empty", "No lock is held");
    await shows(".empty", "No topic is published");
    const script = [
      `$0 lock '<b>${LONG_TEXT}' & $0 election campaign chief here &`,
      "$0 topic publish prices --partition $CLUSTERD_TASK/3 -- sleep 600 & $0 topic subscribe prices --wait",
    ].join(" ");
    await runJob("feed", `type = service  count = 2  exec = ["sh", "-c", "${script}", "${process.env.CLUSTERCTL}"]`);
    await rowsAre(8);
    await shows("tr", new RegExp(`<b>${LONG_TEXT}LockHolderfeed, task \\d${NODE}`));
    await shows("tr", /LockWaiter 1feed, task \d/);
    await shows("tr", /chiefElectionLeaderfeed.*here\d+/);
    await shows("tr", /pricesStreamPublisherfeed, task 1.*1 of 3 \(1 missing\)/);
    await shows("tr", /pricesStreamSubscriberfeed, task 0.*All 3/);
    await input("Filter by name, job or node").fill("PRICE");
    await rowsAre(4);
    await shows(".empty", "Nothing matches");
    await link("feed, task 1").first().click();
    await shows(".panel", "Task 1");
  });

  it("takes a backup, and names the volume that has no method", async () => {
    await link("Backups").click();
    await shows(".empty", "No backups are scheduled");
    await shows("tr", /data\.0None.*no job has a `backup` method/);
    const words = ["--data-dir", join(cluster.directory, NODE), "secret", "put", "password"];
    execFileSync(process.env.CLUSTERCTL, words, { input: "a password" });
    const repository = ["--repository", join(cluster.directory, "repository"), "--password-secret", "password"];
    await run("backup", "configure", "--later", ...repository, "--no-prune", "--schedule", "0 2 29 2 *");
    await button("Back up now").click();
    await confirm("Start");
    await page.locator("tr", { hasText: /Z\s*Complete/ }).waitFor({ timeout: 4 * TIMEOUT_MS });
    await shows(".facts", /Last runCompleted/);
  });

  it("shows a failed verification with its cause, and as a problem until one passes", async () => {
    const [repository, away] = ["repository", "away"].map((name) => join(cluster.directory, name));
    const problems = () => column("SELECT cause FROM problem WHERE subject = 'verification'");
    fs.renameSync(repository, away);
    await button("Verify").click();
    await confirm("Start");
    await shows("[role=alert]", /The last verification has failed.*repository/s);
    await shows(".facts", /Last verificationFailed/);
    await open("/");
    await shows(".problem", /Backup failed: verification.*repository/s);
    fs.renameSync(away, repository);
    await run("backup", "verify");
    await until("the end of the problem", async () => (await problems()).length === 0);
  });

  it("returns to the scroll position on Back", async () => {
    await page.setViewportSize({ ...DESKTOP, height: 300 });
    await open("/workflows");
    const last = link(`${LONG_WORKFLOW} #${ids.undone}`);
    await last.scrollIntoViewIfNeeded();
    const position = await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => done(scrollY))));
    assert.ok(position > 100);
    await last.click();
    await stateIs("Failed");
    assert.equal(await page.evaluate(() => scrollY), 0);
    await page.goBack();
    await until("the position", async () => (await page.evaluate(() => scrollY)) === position);
  });

  it("has no serious accessibility violation in either theme, and fits a phone", async () => {
    await run("kv", "put", LONG_TEXT, LONG_TEXT);
    const tour = {
      overview: ["/", ".problem"],
      usage: [`/usage?node=${NODE}`, ".chart"],
      workflows: [
        "/workflows",
        "td",
        () =>
          input("Select all on this page")
            .click()
            .then(() => shows(".selection", "Retry")),
      ],
      timeline: [`/workflows/${ids.undone}?call=2`, ".attempts"],
      graph: [`/workflows/${ids.undone}?tab=graph`, ".node"],
      history: [`/workflows/${ids.child}?tab=history`, "td"],
      function: [`/workflows/${ids.function}?tab=children`, ".row-link"],
      signal: [
        `/workflows/${ids.review}?tab=logs`,
        ".log",
        () =>
          button("Send it")
            .click()
            .then(() => input("Value.score").waitFor()),
      ],
      start: ["/start/Shipment", "form"],
      bulk: [
        "/workflows?state=failed",
        ".error-group",
        () =>
          button("Act on all that match")
            .click()
            .then(() => shows("dialog button", /^Retry/)),
      ],
      links: [`/workflows/${ids.undone}?tab=links`, "form"],
      charts: ["/charts?range=7d", ".chart"],
      queues: ["/queues", "td"],
      events: ["/events", "td"],
      workers: ["/workers", "td"],
      jobs: ["/jobs?state=all", "td"],
      job: [`/jobs/${LONG_JOB}`, "td"],
      schedules: ["/schedules", "td"],
      skipped: [`/jobs/nightly_${LONG_JOB}?tab=skipped`, "td"],
      volumes: ["/volumes", "td"],
      backups: ["/backups", "td"],
      definitions: ["/definitions", "td"],
      definition: ["/definitions/Review", ".node"],
      coordination: ["/coordination", "td"],
      keys: [`/keys?key=${LONG_TEXT}`, ".panel pre"],
      sql: ["/sql?q=SELECT id, process FROM pi_instance", ".results"],
    };
    const save = (name) =>
      process.env.SCREENSHOTS &&
      page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}.png`), fullPage: true });
    const problems = [];
    await page.evaluate(axe.source);
    for (const [name, [address, selector, prepare]] of Object.entries(tour)) {
      await page.setViewportSize(DESKTOP);
      await open(address);
      await page.locator(`main ${selector}`).first().waitFor();
      await page.locator("main .skeleton").first().waitFor({ state: "detached" });
      await prepare?.();
      // The rules cost more than the visit, so only cluster/web_accessibility applies them to every page.
      if (process.env.LONG || name === "overview")
        for (const text of await violations()) problems.push(`${name}, ${text}`);
      for (const size of [DESKTOP, PHONE]) {
        await page.setViewportSize(size);
        if (await overflows()) problems.push(`${name} is wider than ${size.width} pixels`);
        await save(`${name}-${size.width}`);
      }
    }
    assert.deepEqual(problems, []);
  });

  it("disables every change for a read-only login", async () => {
    const token = await run("token", "create", "viewer", "--role", "read");
    const response = await fetch(`${cluster.url(NODE)}/v1/login/codes`, {
      method: "POST",
      headers: { Authorization: `Bearer ${token}` },
    });
    await page.setViewportSize(DESKTOP);
    await page.goto((await response.json()).url);
    await shows(".role", "Read-only");
    const pages = [
      ["/workflows", "Start workflow", "Act on all that match"],
      ["/queues", "Limit a queue"],
      [`/workflows/${ids.review}`, "Signal", "Pause", "Cancel", "Send it"],
      [`/workflows/${ids.function}`, "Delete", "Keep", "Run again", "Fork"],
      [`/jobs/${LONG_JOB}`, "Scale", "Restart", "Stop"],
      ["/schedules", "Run now", "Pause"],
      [`/keys?key=${LONG_TEXT}`, "New key", "Edit", "Delete"],
    ];
    for (const [address, ...names] of pages) {
      await open(address);
      for (const name of names) await page.getByRole("button", { name, exact: true, disabled: true }).first().waitFor();
      assert.equal(await page.locator("main [type=checkbox]").count(), 0);
    }
  });

  it("shows names and states to the role view, without values or errors", async () => {
    const headers = { Authorization: `Bearer ${await run("token", "create", "board", "--role", "view")}` };
    const response = await fetch(`${cluster.url(NODE)}/v1/login/codes`, { method: "POST", headers });
    await page.goto((await response.json()).url);
    await shows(".role", "Names and states only");
    const problems = [];
    page.on("response", (answer) => answer.status() === 403 && problems.push(answer.url()));
    assert.equal(await page.locator("nav[aria-label=Sections] a").count(), 6);
    const [task] = await column(
      `SELECT max(a.id) FROM allocation a JOIN job j ON j.id = a.job WHERE name = '${LONG_JOB}'`,
    );
    const schedules = await column("SELECT id FROM job WHERE type = 'periodic' LIMIT 1");
    const tabs = ["call=1", "tab=history", "tab=children", "tab=usage"];
    const addresses = [
      ...["/workflows", "/jobs", "/workload", "/charts", "/sql", "/", `/jobs/${LONG_JOB}?task=${task}`, "/keys"],
      ...schedules.map((id) => `/jobs/${id}`),
      ...tabs.flatMap((tab) => [ids.undone, ids.review, ids.function].map((id) => `/workflows/${id}?${tab}`)),
    ];
    for (const address of addresses) {
      await open(address);
      await page.reload(); // Otherwise the previous page could still be there.
      await page.locator("main > *").first().waitFor();
      await page.locator("main .skeleton").first().waitFor({ state: "detached" });
      const text = await page.locator("main").innerText();
      if (/Cannot load|Not found|eu-central|no room|\bundefined\b/.test(text)) problems.push(`${address}: ${text}`);
      assert.equal(text.includes("needs the role read"), address === "/keys", address);
    }
    assert.deepEqual(problems, []);
  });
});
