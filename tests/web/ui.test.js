// Uses the web UI as a person would, in headless Chromium, on a cluster of three nodes. The tests run in order and share
// one browser tab. Any script error or violation of the Content-Security-Policy fails the test in which it occurs.
import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const MARKUP = `<img src=x onerror="document.title='injected'"><b id=injected>&amp;</b>`;

const cluster = new Cluster(["a", "b", "c"]);
const errors = [];
let browser, page;
/** The node that serves the page. It is a follower, so that it outlives the leader. */
let node;

const run = (...words) => cluster.run(node, ...words);
const query = (statement) => cluster.json(node, "sql", statement);
const open = (address) => page.goto(`${cluster.url(node)}/ui/#${address}`);
const button = (name) => page.getByRole("button", { name, exact: true });
const link = (name) => page.getByRole("link", { name, exact: true });
const input = (name) => page.getByLabel(name, { exact: true });
/** Waits until an element that matches the selector contains the text. */
const shows = (selector, text) => page.locator(selector, { hasText: text }).first().waitFor();
const stateIs = (state) => shows(".page-header .badge", state);

async function confirm(name) {
  await button(name).click();
  await page.locator("dialog").waitFor({ state: "detached" });
}

async function runJob(name, settings) {
  cluster.write("job.flow", `job ${name} { ${settings} }`);
  await run("job", "run", "job.flow");
}

describe("the web UI", () => {
  before(async () => {
    [browser] = await Promise.all([launchBrowser(), cluster.start()]);
    const { leader } = await cluster.json("a", "status");
    node = cluster.names.find((name) => name !== leader);
    await until(
      "the newest state machine version",
      async () => (await cluster.json(node, "status")).machine_version >= 3,
    );
    page = await (
      await browser.newContext({ viewport: { width: 1200, height: 800 }, reducedMotion: "reduce" })
    ).newPage();
    page.context().setDefaultTimeout(TIMEOUT_MS);
    page.on("pageerror", (error) => errors.push(error.stack));
    page.on(
      "console",
      (message) => /Content.Security.Policy|Trusted/.test(message.text()) && errors.push(message.text()),
    );
    page.on("request", (request) => {
      const own = [...cluster.names.map((name) => cluster.url(name)), "blob:"].some((url) =>
        request.url().startsWith(url),
      );
      if (!own) errors.push(`request to ${request.url()}`);
    });
  });

  afterEach(async () => {
    assert.deepEqual(errors.splice(0), []);
    assert.equal(await page.locator("#injected, main img[src=x]").count(), 0);
  });

  after(async () => {
    await browser?.close();
    await cluster.stop();
  });

  it("logs in with a link that works once", async () => {
    await open("/keys");
    await shows("h1", "Log in");

    cluster.write("browser", '#!/bin/sh\nprintf %s "$1" >opened.new && mv opened.new opened\n');
    fs.chmodSync(join(cluster.directory, "browser"), 0o700);
    const url = await cluster.runWith({ BROWSER: "./browser" }, node, "ui");
    await until("the browser to start", () => fs.existsSync(join(cluster.directory, "opened")));
    assert.equal(fs.readFileSync(join(cluster.directory, "opened"), "utf8"), url);

    const tab = await page.context().newPage();
    await tab.goto(url);
    await tab.locator(".tile", { hasText: "3 of 3" }).waitFor();
    assert.doesNotMatch(tab.url(), /code/);
    await tab.close();
    await shows("h1", "Keys");

    const headers = { Authorization: `Bearer ${await page.evaluate(() => localStorage.getItem("clusterd.token"))}` };
    await button("Log out").click();
    await shows("h1", "Log in");
    for (const name of cluster.names)
      assert.equal((await fetch(`${cluster.url(name)}/v1/status`, { headers })).status, 401);
    await input("Or paste a login link").fill(url);
    await button("Log in").click();
    await shows("[role=alert]", "code");
    // A load balancer sends the first two requests to other nodes.
    await page.route("**/v1/login", (route) => route.fulfill({ status: 421, json: {} }), { times: 2 });
    await input("Or paste a login link").fill(await run("ui", "--no-browser"));
    await button("Log in").click();
    await shows("h1", "Keys");
  });

  it("explains empty pages and unknown addresses", async () => {
    const pages = [
      ["/workflows", "No workflow has run yet"],
      ["/jobs", "No job is active"],
      ["/schedules", "Nothing is scheduled"],
      ["/definitions", "Nothing is registered yet"],
      ["/keys", "There are no keys yet"],
      ["/", "No problems"],
      ["/workflows/99", "There is no workflow instance 99"],
      ["/jobs/%zz", "There is no job %zz"],
      ["/nowhere", "There is no page at this address"],
    ];
    for (const [address, text] of pages) {
      await open(address);
      await shows(".empty", text);
    }
  });

  it("starts a workflow, shows its failure and log, and retries it", async () => {
    await run("process", "register", new URL("test.flow", import.meta.url).pathname);
    await open("/workflows");
    await link("Start workflow").click();
    await link("Deliver").click();
    await input("note").fill(MARKUP);
    await input("gate").fill(join(cluster.directory, "gate"));
    await button("Start workflow").click();
    await stateIs("Running");
    await shows(".values", JSON.stringify(MARKUP));
    await page.getByRole("link", { name: "running Flaky" }).click();
    await shows(".panel .log-output", `working on ${MARKUP}`);

    cluster.write("gate.go", "");
    await stateIs("Failed");
    await shows("[role=alert]", `broken: ${MARKUP}`);
    await shows(".attempts", "Attempt 2");
    await shows(".panel .log-output", `broken: ${MARKUP}`);
    await link("Graph").click();
    await shows(".node.bad", "Flaky");
    await shows(".node.unreached", "Echo");
    await page.getByLabel("Tab").getByRole("link", { name: "Logs" }).click();
    await shows(".log-output", "Flaky (call 1), attempt 2");
    await link("History").click();
    await shows("td", "Call failed");

    await open("/");
    await page.getByRole("link", { name: "Workflow failing: Deliver" }).click();
    await shows("td", `broken: ${MARKUP}`);
    await link("Deliver #1").click();
    cluster.write("gate", "");
    await button("Retry").click();
    await confirm("Retry workflow");
    await stateIs("Completed");
    await shows(".card:has(h2:text('Result'))", JSON.stringify(MARKUP));
    await page.getByRole("link", { name: "done Echo" }).waitFor();
  });

  it("builds a form from the parameter types", async () => {
    const expected =
      '{"order":{"id":12345678901234567890,"speed":{"pickup":"depot \\"7\\""},"gift note":"none"},"tags":["b"],' +
      '"pair":["x",true],"either":{"left":0.5},"wait":5400000,"extra":{"a":[1]},"label":"a, b) ->"}';
    const startAndCompare = async () => {
      await button("Start workflow").click();
      await stateIs("Completed");
      const id = page.url().split("/").pop();
      const [{ text }] = await query(`SELECT json(result) AS text FROM pi_instance WHERE id = ${id}`);
      assert.equal(text, expected);
    };
    await open("/start/Typed");
    await button("Start workflow").click();
    await shows("[role=alert]", "Enter a value for order.id");
    await input("order.id").fill("12345678901234567890");
    await input("order.speed").selectOption("pickup");
    await input("order.speed.pickup").fill('depot "7"');
    for (const [i, tag] of ["a", "b"].entries()) {
      await button("Add item to tags").click();
      await input(`tags[${i}]`).fill(tag);
    }
    await button("Remove tags[0]").click();
    await input("pair[0]").fill("x");
    await input("pair[1]").selectOption("true");
    await input("either").selectOption("left");
    await input("either.left").fill(".5");
    await input("extra").fill('{"a": [1]}');
    await input("wait").fill("soon");
    await button("Start workflow").click();
    await shows("[role=alert]", "wait should look like");
    await input("wait").fill("1h30m");
    await startAndCompare();
    await shows(".values", "12345678901234567890");

    await link("Run again").click();
    await button("Edit as JSON").click();
    await button("Edit as form").click();
    await startAndCompare();
  });

  it("uploads a File argument and downloads it from the result", async () => {
    const buffer = Buffer.from([0, 255, 13, 10, 128]);
    await open("/start/Keep");
    await input("Upload file").setInputFiles({ name: "data.bin", mimeType: "application/octet-stream", buffer });
    await shows(".toast", "Uploaded data.bin");
    await button("Start workflow").click();
    await stateIs("Completed");
    const [download] = await Promise.all([page.waitForEvent("download"), button("data.bin (5 B)").last().click()]);
    assert.deepEqual(fs.readFileSync(await download.path()), buffer);
    await open("/workflows?process=Keep");
    await shows("tbody", 'file: "data.bin"');
    const file = { name: "a", size: 1, sha256: "0", mode: "755" };
    const value = JSON.stringify([
      { name: "d", files: [{ path: "a", file }], empty: [] },
      { name: "x", file },
    ]);
    const short = await page.evaluate(async (text) => (await import("/ui/lib/json.js")).withFileNames(text), value);
    assert.equal(short, '["d/",{"name":"x","file":"a"}]');
  });

  it("says why a call waits, and pauses and cancels its workflow", async () => {
    await open(`/workflows/${await run("workflow", "start", "Blocked", "--key", MARKUP)}`);
    await shows(".timeline", "no worker serves Unserved");
    await shows(".facts", MARKUP);
    await button("Pause").click();
    await stateIs("Paused");
    await button("Resume").click();
    await stateIs("Running");
    await button("Cancel").click();
    await confirm("Cancel workflow");
    await stateIs("Cancelled");
  });

  it("is usable with the keyboard, and keeps filters and the theme across a reload", async () => {
    await page.keyboard.type("gw");
    await link("Deliver #1").waitFor();
    await page.keyboard.type("/");
    await page.keyboard.insertText(MARKUP);
    await link("Deliver #1").waitFor({ state: "detached" });
    await page.keyboard.press("Escape");
    const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    const light = await background();
    await page.keyboard.type("t");
    await page.reload();
    await shows("td", "Blocked");
    assert.notEqual(await background(), light);
    assert.equal(await input("Part of a key, or number").inputValue(), MARKUP);
    await page.keyboard.type("j");
    await page.keyboard.press("Enter");
    await shows("h1", "Blocked");
  });

  it("pages through an instance of 10,000 calls", async () => {
    const id = await run("workflow", "start", "Wide", JSON.stringify(Array(10_000).fill(0)));
    await run("workflow", "wait", id);
    await open(`/workflows/${id}`);
    await shows(".facts", "10,000 of 10,000 calls");
    await link("Last").click();
    await shows(".pager", "9,901–10,000 of 10,000");
    assert.equal(await page.locator(".timeline tbody tr").count(), 100);
    await page.locator(".timeline .row-link").last().click();
    await shows(".panel", "Call 10000");
    await link("Graph").click();
    await shows(".node.good", "10,000 done");
  });

  it("follows a job's log, and scales, reverts and stops it", async (t) => {
    t.after(() => run("job", "stop", "web").catch(() => {}));
    const script = `echo "$0"; until [ -e ${cluster.directory}/more ]; do sleep 0.05; done; echo later; exec sleep 120`;
    const settings = (word) =>
      `type = service  ports = ["http"]  update = {min_healthy: 0s}  exec = ${JSON.stringify(["timeout", "120", "sh", "-c", script, word])}`;
    await runJob("web", settings(MARKUP));
    await open("/jobs");
    await link("web #1").click();
    await link("Task 0").click();
    await shows(".log-output", MARKUP);
    cluster.write("more", "");
    await shows(".log-output", "later");

    await button("Scale").click();
    await input("Number of tasks").fill("2");
    await confirm("Scale job");
    await shows(".facts", "2 of 2 running");
    await runJob("web", settings("second"));
    await shows(".card:has(.rollout)", /Completed.*Version 1 → 2/);
    await button("Revert").click();
    await confirm("Revert job");
    await shows(".card:has(.rollout)", /Completed.*Version 2 → 1/);
    await button("Stop").click();
    await confirm("Stop job");
    await stateIs("Stopped");

    await runJob("nightly", 'type = periodic  schedule = "0 2 29 2 *"  timezone = "Europe/Vienna"  workflow = Approve');
    await link("Schedules").click();
    await shows("tr", /nightly.*0 2 29 2 \* Europe\/Vienna.*workflow Approve.*in \d/);
  });

  it("starts a batch job from its definition", async () => {
    await open("/definitions/greet");
    await link("Start").click();
    await input("name").fill("world");
    await page.keyboard.press("Enter");
    await link("Task 0").click();
    await shows(".log", /hello world\s+The task has finished/);
  });

  it("shows a step whose job has not started as waiting, with the reason", async () => {
    const job = 'job gpu { exec = ["true"]  on = "gpu" }';
    cluster.write("gpu.flow", `${job} process Train() -> () { job = gpu } workflow Learn() -> () { Train() }`);
    await run("process", "register", "gpu.flow");
    const id = (await run("workflow", "start", "Learn")).trim();
    await open(`workflows/${id}?tab=timeline&state=waiting`);
    await shows(".timeline .state.waiting", 'without "gpu"');
    await run("process", "pause", "Train");
    await shows(".timeline .state.waiting", "the process Train is paused");
    await run("workflow", "cancel", id);
    await open("definitions?name=Train");
    await shows(".badge", "paused");
  });

  it("takes a job's name to mean the active job, and shows the versions of the nodes", async () => {
    cluster.write("nap.flow", 'job nap { parameters = {seconds: 1}  exec = ["sleep", seconds]  stop_grace = 1s }');
    await run("process", "register", "nap.flow");
    await run("job", "dispatch", "nap", "600");
    await run("job", "dispatch", "nap", "0", "--wait");
    await open("jobs/nap");
    await stateIs("running");
    await run("job", "stop", "nap");
    await stateIs("stopped");
    await open("");
    await shows("td", (await cluster.json(node, "status")).version);
  });

  it("creates, edits and deletes keys, and does not overwrite another change", async () => {
    const key = `../${MARKUP}?#%`;
    await open("/keys");
    await button("New key").click();
    await input("Key").fill(key);
    await input("Value").fill(MARKUP);
    await confirm("Create key");
    await shows("td", key);
    await shows(".panel pre", MARKUP);
    assert.equal(await run("kv", "get", key), MARKUP);

    await button("Edit").click();
    await input("Value").fill("mine");
    await run("kv", "put", key, "theirs");
    await button("Save key").click();
    await shows("[role=alert]", "changed or deleted in the meantime");
    await confirm("Close");
    await page.reload();
    await shows(".panel pre", "theirs");
    await button("Edit").click();
    await input("Value").fill("mine");
    await confirm("Save key");
    assert.equal(await run("kv", "get", key), "mine");
    await button("Delete").click();
    await confirm("Delete key");
    await shows(".empty", "There are no keys yet");
  });

  it("runs SQL, including every example", async () => {
    await open("/sql");
    await shows(".schema", "pi_instance");
    for (const example of await page.locator(".examples a").all()) {
      const statement = new URLSearchParams((await example.getAttribute("href")).split("?")[1]).get("q");
      await example.click();
      await until("the example", async () => (await input("Query").inputValue()) === statement);
      await page.locator(".results").waitFor();
    }
    await input("Query").fill("DELETE FROM kv");
    await button("Run query").click();
    await shows("[role=alert]", "The query failed");
    await input("Query").fill(`SELECT '=1+1' AS "<i>", '${MARKUP.replaceAll("'", "''")}' AS b, -2 AS c`);
    await page.keyboard.press("Control+Enter");
    await shows("td", MARKUP);
    await shows("th", "<i>");
    const [download] = await Promise.all([page.waitForEvent("download"), button("Download CSV").click()]);
    const csv = `"<i>","b","c"\r\n"'=1+1","${MARKUP.replaceAll('"', '""')}",-2\r\n`;
    assert.equal(fs.readFileSync(await download.path(), "utf8"), csv);
  });

  it("has a strict policy, and accepts no change from another origin or host name", async (t) => {
    const policy = (await fetch(`${cluster.url(node)}/ui/`)).headers.get("Content-Security-Policy");
    assert.match(policy, /default-src 'none'.*script-src 'self';.*frame-ancestors 'none'/);
    assert.doesNotMatch(policy, /unsafe|\*/);

    const token = await page.evaluate(() => localStorage.getItem("clusterd.token"));
    const target = `${cluster.url(node)}/v1/transactions`;
    const body = JSON.stringify({ then: [{ key: "foreign", value: "x" }] });
    const site = http.createServer((_, response) => response.end("another site")).listen(0, "127.0.0.1");
    t.after(() => {
      site.close();
      site.closeAllConnections();
    });
    await once(site, "listening");
    const origin = `http://127.0.0.1:${site.address().port}`;
    const tab = await page.context().newPage();
    await tab.goto(origin);
    const outcomes = await tab.evaluate(
      async ({ target, body, token }) => {
        const attempts = [
          { mode: "no-cors", credentials: "include" },
          { headers: { Authorization: `Bearer ${token}` } },
        ];
        const send = (options) =>
          fetch(target, { method: "POST", body, ...options }).then(
            ({ type }) => type,
            () => "blocked",
          );
        return Promise.all(attempts.map(send));
      },
      { target, body, token },
    );
    await tab.close();
    assert.ok(outcomes.every((outcome) => outcome === "opaque" || outcome === "blocked"));

    const statusWith = async (headers) => {
      const request = http.request(target, {
        method: "POST",
        agent: false,
        headers: { Authorization: `Bearer ${token}`, ...headers },
      });
      const [response] = await once(request.end(body), "response");
      return response.resume().statusCode;
    };
    assert.equal(await statusWith({ Origin: origin }), 403);
    assert.equal(await statusWith({ Host: "rebound.example" }), 403);
    assert.deepEqual(await query("SELECT key FROM kv"), []);
    assert.equal(await statusWith({}), 200);
  });

  it("says why a drain waits, on the pages of the node, the job, the workload and the overview", async (t) => {
    const others = cluster.names.filter((name) => name !== "c");
    t.after(async () => {
      await run("job", "stop", "pinned", "--wait");
      await run("node", "drain", "c", "--cancel");
      for (const name of others) await run("node", "eligibility", name, "--enable");
    });
    for (const name of others) await run("node", "eligibility", name, "--disable");
    await runJob("pinned", 'type = service  update = {min_healthy: 0s}  exec = ["sleep", "120"]');
    await open("/usage?node=c");
    await button("Drain").click();
    await page.getByRole("dialog").getByRole("button", { name: "Drain" }).click();
    for (const address of ["/usage?node=c", "/workload", "/"]) {
      await open(address);
      await page.reload();
      await shows(".notice", /The drain of c waits for pinned.*eligible/s);
    }
    await link("pinned").click();
    await shows("h1", "pinned");
    await shows(".notice", /waiting.*eligible/s);
  });

  it("keeps working during a leader change, and reports a lost quorum and a lost node", async () => {
    const id = await run("workflow", "start", "Approve");
    await until("three voters", async () =>
      (await cluster.json(node, "member", "list")).every(({ seat }) => seat === "voter"),
    );
    let { leader } = await cluster.json(node, "status");
    if (leader === node) await run("leader", "transfer", (leader = cluster.names.find((name) => name !== node)));
    await open(`/workflows/${id}`);
    await shows(".connection", `Leader: ${leader}`);
    await link("Graph").click();
    await shows(".node.waiting", "decision");
    await shows(".node.good", "Echo");
    await shows(".node.unreached", "Echo");
    await button("Send it").click();
    await input("Value").fill('"approved"');
    await cluster.kill(leader);
    await confirm("Send signal");
    await stateIs("Completed");
    await shows(".connection", new RegExp(`Leader: [^${leader}]`));
    assert.equal((await query(`SELECT 1 FROM pi_history WHERE instance = ${id} AND kind = 'signal'`)).length, 1);
    await open("/");
    await shows("tr", new RegExp(`^${leader}.*Failed`));
    assert.match(await page.locator(".problems").innerText({ timeout: 1000 }), new RegExp(`unreachable: ${leader}`));

    await cluster.kill(cluster.names.find((name) => name !== node && name !== leader));
    await shows(".banner", "This node has no leader");
    await open("/");
    await page.reload();
    await shows(".tile", /Leader\s*None/);
    await shows(".problem", "No quorum: 1 of 3 voters are alive");
    const sections = await page.locator("nav[aria-label=Sections] a").evaluateAll((all) => all.map(({ hash }) => hash));
    assert.ok(sections.includes("#/projects") && sections.includes("#/workload"));
    for (const address of sections) {
      await open(address.slice(1));
      await page.locator("main .skeleton").first().waitFor({ state: "detached" });
      assert.doesNotMatch(await page.locator("main").innerText(), /Cannot load/, address);
    }
    await open("/workflows");
    await link(`Approve #${id}`).waitFor();
    await cluster.kill(node);
    await shows(".banner", "The node does not respond");
    await page.locator(".stale", { hasText: `Approve #${id}` }).waitFor();
  });
});
