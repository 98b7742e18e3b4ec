// Tests that the web UI does what it shows, also on a slow or broken network. Another file provides its cluster of one
// node and its browser tab, because starting those costs more than these tests.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { sha256 } from "../../web/lib/sha256.js";
import { actionsOf, until } from "./support.js";

const FLOW = `
import File
workflow Take(file: File?) -> File? { file }
workflow Pay(amount: Number) -> Number { amount }
workflow Twice() -> Text * Text { first = signal("ok") as Text  (first, (signal("ok") as Text) after first) }
workflow Fails(why: Text) -> () { fail why }`;
const hashOf = (bytes) => createHash("sha256").update(bytes).digest("hex");

let cluster, page, run, open, button, input, shows, confirm;
/** They start first, because a node samples their usage only every 10 seconds. */
const personalJobs = [];

const column = async (statement) => (await cluster.json("a", "sql", statement)).map((row) => Object.values(row)[0]);
const idsOf = (name) => column(`SELECT id FROM pi_instance WHERE process = '${name}' ORDER BY id`);
const choose = (name, buffer) => input("Upload file").setInputFiles({ name, mimeType: "text/plain", buffer });

async function runJob(name, settings) {
  cluster.write("job.flow", `job ${name} { ${settings} }`);
  await run("job", "run", "job.flow", "--detach");
}

/** Opens a page without anything that an earlier test has left on it. */
async function visit(address) {
  await open(address);
  await page.reload();
}

/** Waits for the page of the instance that a form has started, and returns that instance. */
async function started() {
  await page.waitForURL(/workflows\/\d+$/);
  return api(`instances/${page.url().split("/").pop()}`).then((response) => response.json());
}

function api(route, token = fs.readFileSync(join(cluster.directory, "a", "token"), "utf8").trim(), method = "GET") {
  return fetch(`${cluster.url("a")}/v1/${route}`, { method, headers: { Authorization: `Bearer ${token}` } });
}

function formsSendWhatTheyShow() {
  it("starts with the file that was chosen last, once it is uploaded", async () => {
    const held = [];
    await page.route("**/v1/files?*", (route) => held.push(route), { times: 2 });
    await visit("/start/Take");
    for (const [i, name] of ["wrong.csv", "right.csv"].entries()) {
      await choose(name, Buffer.from(name));
      await until("the upload", () => held[i]);
    }
    await button("Start workflow").click();
    await held[0].continue().catch(() => {}); // The page may have aborted it.
    await held[1].continue();
    assert.equal((await started()).args.file.name, "right.csv");
  });

  it("does not start after a failed upload, and uploads a large file in parts", async () => {
    const buffer = randomBytes((17 << 20) + 61);
    cluster.write("large.bin", buffer);
    await page.route("**/v1/files?*", (route) => route.abort(), { times: 1 });
    await visit("/start/Take");
    await choose("lost.csv", Buffer.from("a"));
    await button("Start workflow").click();
    await shows("form [role=alert]", "The upload of lost.csv has failed");
    await input("Upload file").setInputFiles(join(cluster.directory, "large.bin"));
    await button("Start workflow").click();
    assert.deepEqual((await started()).args.file, { name: "large.bin", size: buffer.length, sha256: hashOf(buffer) });
    for (const size of [0, 55, 56, 63, 64, 120, 1 << 20])
      assert.equal(await sha256(new Blob([buffer.subarray(0, size)])), hashOf(buffer.subarray(0, size)));
  });

  it("runs an instance again with its options", async () => {
    const options = ["--priority", "500", "--deadline", "90m", "--label", "note=a,b=c", "--keep-going"];
    const id = await run("workflow", "start", "Pay", "1", ...options);
    await visit(`/workflows/${id}`);
    await page.getByRole("link", { name: "Run again" }).click();
    assert.equal(await input("Deadline").inputValue(), "90m");
    await button("Start workflow").click();
    const again = await started();
    assert.notEqual(again.id, Number(id));
    assert.deepEqual([again.priority, again.labels], [500, { note: "a,b=c" }]);
    assert.equal(again.deadline_ms - again.started_ms, 90 * 60_000);
    const reuse = `SELECT detail ->> '$.reuse.keep_going' FROM pi_history WHERE instance = ${again.id} AND kind = 'start'`;
    assert.deepEqual(await column(reuse), [1]);
  });
}

function oneIntentionMakesOneChange() {
  it("starts once if the form is sent again after an unknown outcome", async () => {
    const before = await idsOf("Pay");
    await page.route("**/Pay/start*", (route) => route.fetch().then(() => route.abort()), { times: 4 });
    await visit("/start/Pay");
    await input("amount").fill("70");
    await button("Start workflow").click();
    await shows("form [role=alert]", "may or may not");
    await button("Start workflow").click();
    const { id } = await started();
    assert.deepEqual(await idsOf("Pay"), [...before, id]);
  });

  it("ignores the second click of a double click", async () => {
    for (const name of ["first", "second"]) await run("queue", "limit", name, "2");
    const id = await run("workflow", "start", "Twice");
    const cases = [
      [`/workflows/${id}`, "Keep", () => button("Stop keeping").waitFor()],
      [`/workflows/${id}`, "Pause", () => button("Resume").waitFor()],
      ["/queues", "Remove", () => until("one limit", async () => (await button("Remove").count()) === 1)],
    ];
    for (const [address, name, changed] of cases) {
      await visit(address);
      await button(name).first().click();
      await changed();
      // The second click comes when another button has taken the place of the first.
      const next = { Keep: "Stop keeping", Pause: "Resume" }[name] ?? name;
      await button(next).hover();
      const changes = [];
      const note = (request) => request.headers()["idempotency-key"] && changes.push(request.url());
      page.on("request", note);
      await page.mouse.down({ clickCount: 2 });
      await page.mouse.up({ clickCount: 2 });
      await page.evaluate(() => fetch("../v1/health").then(() => {}));
      page.off("request", note);
      assert.deepEqual(changes, []);
    }
    await run("workflow", "terminate", id);
  });
}

function actionsApplyToWhatWasSeen() {
  it("refuses a signal for a wait that has ended", async () => {
    const id = await run("workflow", "start", "Twice");
    await visit(`/workflows/${id}`);
    await button("Send it").click();
    await input("Value").fill("stale");
    await run("workflow", "signal", id, "ok", '"first"');
    await button("Send signal").click();
    await shows("dialog [role=alert]", "has ended");
    await page.reload();
    await button("Send it").click();
    await input("Value").fill("second");
    await confirm("Send signal");
    assert.deepEqual(JSON.parse(await run("workflow", "wait", id)), ["first", "second"]);
  });

  it("names the run that stopping a schedule stops", async () => {
    await runJob("nightly", 'type = periodic  schedule = "0 2 29 2 *"  exec = ["sleep", "120"]');
    await visit("/jobs/nightly");
    await button("Run now").click();
    await confirm("Start a run");
    const [id] = await column("SELECT id FROM job WHERE name = 'nightly' AND parent IS NOT NULL");
    await page.reload();
    await button("Stop").click();
    await shows("dialog", `any run in progress is stopped: #${id}`);
    await confirm("Stop job");
    await shows(".page-header .badge", "Stopped");
  });

  it("selects exactly one group of errors, and applies the filters to a number", async () => {
    for (const why of ["timeout", "timeout after payment 1", "timeout after payment 22"])
      await assert.rejects(run("workflow", "wait", await run("workflow", "start", "Fails", why)));
    for (const [group, total] of [
      [/^1.*timeout$/, "1 workflow"],
      [/^2.*payment \*$/, "2 workflows"],
    ]) {
      await visit("/workflows?process=Fails");
      await page.locator(".error-group", { hasText: group }).click();
      await shows(".matches", total);
      await button("Act on all that match").click();
      await button(`Retry ${total}`).waitFor();
    }
    const [[failed], [completed]] = [await idsOf("Fails"), await idsOf("Pay")];
    await visit(`/workflows?process=Fails&state=failed&key=${completed}`);
    await shows(".empty", "No workflow matches");
    await input("Part of a key, or number").fill(`${failed}`);
    await shows("tbody", `Fails #${failed}`);
  });
}

function successMeansAnEffect() {
  it("lists the functions that refuse the value of a signal, and takes a corrected one", async (t) => {
    const here = (name) => new URL(name, import.meta.url).pathname;
    const env = {
      ...process.env,
      CLUSTERD_DATA_DIR: join(cluster.directory, "a"),
      PYTHONPATH: here("../../sdk/python"),
    };
    const worker = spawn("python3", ["-B", here("worker.py")], { env, stdio: "ignore" });
    t.after(() => worker.kill("SIGTERM") && once(worker, "exit"));
    await until("the declarations", async () => /Approval.*Offer/s.test(await run("process", "list")));
    const ids = [];
    for (const name of ["Approval", "Approval", "Gate"])
      ids.push(await run("workflow", "start", name, "--label", "desk=7"));
    await until("the waits", async () => (await run("workflow", "count", "--waiting", "signal:open")) === "3");
    await visit("/workflows?label=desk=7");
    await button("Act on all that match").click();
    await input("Action").selectOption("signal");
    await input("Name").fill("open");
    await input("Value").fill('"yes"');
    await button("Signal 3 workflows").click();
    await shows("dialog [role=alert]", new RegExp(`3 refused.*#${ids[1]}: The workflow did not take this signal`, "s"));
    await input("Value").fill("true");
    await confirm("Signal 3 workflows");
    for (const id of ids) assert.equal(await run("workflow", "wait", id), "true");

    const offer = await run("workflow", "start", "Offer");
    await visit(`/workflows/${offer}`);
    await button("Send it").click();
    await input("Value").fill('"ten"');
    await button("Send signal").click();
    await shows("dialog [role=alert]", "did not take this signal");
    await input("Value").fill("10");
    await confirm("Send signal");
    assert.equal(await run("workflow", "wait", offer), "10");
  });

  it("ends only its own login when it logs out", async () => {
    const login = async (token) => {
      await page.goto((await (await api("login/codes", token, "POST")).json()).url);
      await page.waitForURL(/#\/$/);
      await shows("h1", "Overview");
      return page.evaluate(() => localStorage.getItem("clusterd.token"));
    };
    const viewer = await run("token", "create", "wall", "--role", "view", "--ttl", "1h");
    const other = await page.evaluate(() => localStorage.getItem("clusterd.token"));
    for (const token of [viewer, viewer, undefined]) {
      await page.evaluate(() => localStorage.clear());
      await page.reload();
      const own = await login(token);
      assert.equal((await api("status", own)).status, 200);
      await button("Log out").click();
      await shows("h1", "Log in");
      assert.equal(await page.getByRole("alert").count(), 0);
      assert.equal((await api("workflows/Pay/start", own, "POST")).status, 401);
    }
    assert.equal((await api("status", other)).status, 200);
    assert.equal((await api("logout", viewer, "POST")).status, 400);
    await login();
  });
}

function pagesSayWhatIsKnown() {
  it("shows the output of every attempt, and continues it after a restart of the node", async (t) => {
    const gate = join(cluster.directory, "gate");
    const script = `test -e ${gate}.0 || { touch ${gate}.0; echo crashed; exit 1; }; seq 300; until test -e ${gate}; do sleep 0.1; done; echo later; exec sleep 120`;
    t.after(() => run("job", "stop", "chatty", "--wait"));
    await runJob("chatty", `type = service  exec = ["timeout", "120", "sh", "-c", "${script}"]`);
    await until("the second attempt", async () => (await run("logs", "chatty").catch(() => "")).includes("300"));
    await visit("/logs?job=chatty");
    await shows(".log-output", /crashed.*\| 300\n/s);
    const shown = await page.getByRole("log").textContent();
    await cluster.kill("a");
    await shows(".log-status", "Reconnecting");
    cluster.write("gate", "");
    await cluster.restart("a");
    await shows(".log-output", "later");
    assert.equal((await page.getByRole("log").textContent()).replace(/.*later\n$/, ""), shown);
  });

  it("calls personal jobs by their labels, and does not offer to start them again", async () => {
    const ids = personalJobs;
    await until("a sample of each", async () => (await (await api("usage?span=1h")).text()).includes(`#${ids[1]}"`));
    await visit("/usage");
    await shows("tbody tr", `align #${ids[0]}`);
    await page.getByRole("link", { name: `count #${ids[1]}` }).click();
    await shows("h1", `count #${ids[1]}`);
    await page.getByRole("link", { name: "Show job" }).click();
    await page.getByRole("main").getByRole("link", { name: "Logs" }).click();
    await shows(".notice", `count #${ids[1]} is a personal job`);
    await visit(`/jobs/${ids[0]}`);
    await button("Stop").click();
    await shows("dialog h2", "Stop align?");
    await confirm("Stop job");
    await button("Retry").waitFor();
    assert.equal(await button("Start").count(), 0);
  });
}

/** @param context Returns the cluster and the tab, once they exist. */
export function describeRules(context) {
  describe("the rules of the web UI", () => {
    before(async () => {
      ({ cluster, page } = context());
      ({ button, input, shows, confirm } = actionsOf(page));
      run = (...words) => cluster.run("a", ...words);
      open = (address) => page.goto(`${cluster.url("a")}/ui/#${address}`);
      await button("Log out").waitFor();
      cluster.write("rules.flow", FLOW);
      await run("process", "register", "rules.flow");
      for (const label of ["align", "count"])
        personalJobs.push(await run("submit", "--here", "--cpu", "0.1", "--name", label, "sleep", "--", "600"));
    });
    after(() => Promise.all(personalJobs.map((id) => run("job", "stop", id, "--wait").catch(() => {}))));
    formsSendWhatTheyShow();
    oneIntentionMakesOneChange();
    actionsApplyToWhatWasSeen();
    successMeansAnEffect();
    pagesSayWhatIsKnown();
  });
}
