// Tests the pages for projects, routes and networks against one node.
import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import axe from "axe-core";
import { Cluster, TIMEOUT_MS, launchBrowser, until } from "./support.js";

const cluster = new Cluster(["a"]);
const run = (...words) => cluster.run("a", ...words);
const SLEEPS = 'type = service  exec = ["sleep", "1800"]';
// Networks need a root daemon. A job that no node can run has an address all the same, and sets nothing up.
const JOBS = {
  shop_web: `${SLEEPS} count = 2  project = {name: "shop", service: "web"}  ports = ["http", "admin"]
    route = {host: "Shop.example.com", path: "/api", port: "http"}`,
  shop_db: `${SLEEPS} project = {name: "shop", service: "<b>db</b>"}  network = "back"  on = "absent"`,
  blog_web: `${SLEEPS} project = {name: "blog", service: "web"}`,
  alone: SLEEPS,
};
let browser, page;

const open = (name) => page.getByRole("link", { name, exact: true }).click();

/** Waits until the headings and rows of the page, without those of the tables, match the patterns. */
async function shows(...patterns) {
  const expected = new RegExp(`^${patterns.join("\n")}$`);
  let text;
  const read = async () => {
    const lines = await page.locator("main h2, main tbody tr:visible").allInnerTexts();
    text = lines.map((line) => line.replace(/\s+/g, " ").trim()).join("\n");
    return expected.test(text);
  };
  await until("the page", read).catch(() => assert.match(text, expected));
  if (await page.evaluate("!window.axe")) await page.evaluate(axe.source);
  assert.deepEqual(await page.evaluate("axe.run('main').then((result) => result.violations.map(({ id }) => id))"), []);
}

before(async () => {
  await cluster.start(() => ["--http", "127.0.0.1:0"]);
  browser = await launchBrowser();
  page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  await page.goto(await run("ui", "--no-browser"));
});

after(async () => {
  await browser?.close();
  await Promise.allSettled(Object.keys(JOBS).map((name) => run("job", "stop", name)));
  await cluster.stop();
});

it("groups the jobs of each project", async () => {
  await open("Projects");
  await page.getByText("No project is running").waitFor();
  const jobs = Object.entries(JOBS).map(([name, settings]) => `job ${name} { ${settings} }`);
  cluster.write("jobs.flow", jobs.join("\n"));
  await run("job", "run", "jobs.flow");
  const waiting = '<b>db</b> .* shop_db: waiting: .*without "absent".* 0';
  await shows("blog", "web Running service blog_web v1 1", "shop( Unplaceable)?", waiting, "web .* shop_web v1 2");
  await open("<b>db</b>");
  await page.locator("h1", { hasText: "shop_db" }).waitFor();
});

it("restarts, reverts and takes down a project", async () => {
  const blog = page.locator("section", { has: page.locator("h2", { hasText: "blog" }) });
  const value = async (statement) => Object.values((await cluster.json("a", "sql", statement))[0] ?? {})[0];
  const confirm = async (button, label, revision) => {
    await blog.getByRole("button", { name: button, exact: true }).click();
    if (revision) await page.locator("dialog select").selectOption(revision);
    await page.getByRole("button", { name: label }).click();
  };
  await open("Projects");
  await confirm("Restart", "Restart project");
  await until("a restart", async () => (await value("SELECT count(*) FROM rollout WHERE kind = 'restart'")) === 1);
  await run("compose", "-p", "blog", "down", "--like-docker");
  await run("compose", "-p", "blog", "revert");
  await page.reload(); // An action names the revision that the page shows.
  await confirm("Revert", "Revert project", "2");
  await until("the revision without services", async () => (await value("SELECT revision FROM project")) === 4);
  await blog.waitFor({ state: "detached" });
  await run("compose", "-p", "blog", "revert", "1");
  await run("compose", "-p", "blog", "stop");
  await page.reload();
  await confirm("Start", "Start project");
  await blog.locator("td").getByText("Running", { exact: true }).waitFor();
  await confirm("Down", "Take project down");
  await blog.waitFor({ state: "detached" });
});

it("shows the definitions of an applied project, and the plan of its revert", async () => {
  for (const text of ["<b>old</b>", "new"]) {
    cluster.write("sales.flow", `workflow Report() -> Text { "${text}" }`);
    await run("apply", "--project", "sales", "sales.flow");
  }
  await page.reload();
  const sales = page.locator("section", { has: page.locator("h2", { hasText: "sales" }) });
  await sales.getByRole("button", { name: "Revert" }).click();
  await page.getByText('+workflow Report() -> Text { "<b>old</b>" }').waitFor();
  await page.getByRole("button", { name: "Revert project" }).click();
  await shows("sales", "Report workflow 3", "shop( Unplaceable)?", ".*", ".*");
  await open("Report");
  await page.locator("h1", { hasText: "Report" }).waitFor();
});

it("reverts a project that leaves a volume behind, once the volume is named", async () => {
  for (const volume of ["old", "new"]) {
    cluster.write("kept.flow", `job kept { exec = ["touch", "data/rows"]  volumes = {${volume}: "data"} }`);
    await run("apply", "--project", "kept", "kept.flow");
  }
  await run("job", "dispatch", "kept", "--wait");
  await open("Projects");
  const kept = page.locator("section", { has: page.locator("h2", { hasText: "kept" }) });
  await kept.getByRole("button", { name: "Revert" }).click();
  await page.getByText("add --abandon-volume new").waitFor();
  await page.getByLabel("Volumes to abandon").fill("new");
  await page.getByText("add --abandon-volume new").waitFor({ state: "detached" });
  await page.getByText("volume new: left").waitFor();
  await page.getByRole("button", { name: "Revert project" }).click();
  const reverted = "SELECT 1 FROM project WHERE name = 'kept' AND revision = 3";
  await until("the revert", async () => (await cluster.json("a", "sql", reverted)).length === 1);
});

it("shows what runs after a failed revert, and offers to skip its migration", async () => {
  const migrate = "migrate_the_tables_of_orders_and_of_customers";
  for (const release of [1, 2]) {
    cluster.write(
      "store.flow",
      `job ${migrate} { exec = ["mkdir", "${cluster.directory}/schema-${release}"]  retries = 0 }
      job store { ${SLEEPS}  cpu = 0.01  needs = "${migrate}"  env = {R: "${release}"}  update = {min_healthy: 0s, drain: 0s} }`,
    );
    await run("apply", "--project", "store", "store.flow", "--message", `<i>commit ${release}</i>`);
  }
  const store = page.locator("section", { has: page.locator("h2", { hasText: "store" }) });
  await store.getByText("Revision 2 · succeeded · <i>commit 2</i>").click();
  await run("project", "revert", "store", "--no-wait");
  await store.getByRole("row", { name: /^store Blocked .* v3 v2 1$/ }).waitFor();
  await store.getByRole("row", { name: "1: apply succeeded <i>commit 1</i>" }).waitFor();
  const reason = store.getByRole("cell", { name: "which has failed or was stopped" });
  for (const width of [400, 1280]) {
    await page.setViewportSize({ width, height: 720 });
    assert.ok(await reason.evaluate((cell) => cell.scrollWidth <= cell.clientWidth));
  }
  await shows("[^]*3: revert failed[^]*");
  await store.getByRole("button", { name: `Skip ${migrate}` }).click();
  await page.getByRole("button", { name: "Skip and revert" }).click();
  await store.getByRole("row", { name: /^store Running .* v3 v3 1$/ }).waitFor();
  await store.getByText("Revision 3 · succeeded").waitFor();
  await store.getByText("Skipped").waitFor();
  await run("project", "remove", "store");
});

it("shows the members of a network", async () => {
  await open("Networks");
  const [{ address }] = await cluster.json("a", "sql", "SELECT address FROM network_service");
  await shows("back", `shop_db ${address}`);
});

it("shows a route while its job is active", async () => {
  await open("Routes");
  await shows("shop.example.com /api shop_web http 2");
  await run("job", "stop", "shop_web");
  await page.getByText("No job has a route").waitFor();
});

it("follows and searches the logs of a job or a project", async () => {
  const command = `echo first; echo '<i>Second</i>' >&2; exec sleep 1800`;
  cluster.write("talk.flow", `job alone { type = service  exec = ["sh", "-c", "${command}"] }`);
  await open("Logs");
  await page.getByLabel("Jobs or services").fill("alone");
  await page.getByText("No output. Following.").waitFor();
  await run("job", "run", "talk.flow");
  const log = page.getByRole("log");
  await log.getByText(/alone-0 \| first/).waitFor();
  await page.getByLabel("Text").fill("second");
  await page.getByText("End of the output.").waitFor();
  assert.match(await log.innerText(), /^[-\d]+ [\d:.]+ alone-0 \| <i>Second<\/i>\n$/);
  if (await page.evaluate("!window.axe")) await page.evaluate(axe.source);
  assert.deepEqual(await page.evaluate("axe.run('main').then((result) => result.violations.map(({ id }) => id))"), []);
  await page.getByLabel("Until").fill("2001-01-01");
  await page.getByText("No output. End of the output.").waitFor();
  await page.getByLabel("Project", { exact: true }).fill("shop");
  await page.getByText('The project shop has no job for a service "alone"').waitFor();
});

it("leaves it to a project to start its jobs again", async () => {
  cluster.write("once.flow", 'job once_setup { exec = ["false"]  project = {name: "once", service: "setup"} }');
  await run("job", "run", "once.flow");
  await run("job", "wait", "once_setup").catch(() => {});
  await page.evaluate(() => (location.hash = "/jobs/once_setup"));
  await page.locator("h1", { hasText: "once_setup" }).waitFor();
  await page.locator("main").getByText("Failed", { exact: true }).first().waitFor();
  assert.equal(await page.getByRole("button", { name: /^(Start|Retry)$/ }).count(), 0);
});

it("shows only the namespace that its menu chooses", async () => {
  cluster.write("copy.flow", `job copy_web { ${SLEEPS} project = {name: "copy", service: "web"}  on = "absent" }`);
  await run("--namespace", "staging", "job", "run", "copy.flow");
  await page.reload();
  await Promise.all([page.waitForEvent("load"), page.getByLabel("Namespace").selectOption("staging")]);
  await open("Projects");
  await shows("copy( Unplaceable)?", "web .* copy_web.* 0");
});

it("deletes the chosen namespace after showing what it has", async () => {
  await run("--namespace", "preview", "kv", "put", "a", "b");
  await page.reload();
  await Promise.all([page.waitForEvent("load"), page.getByLabel("Namespace").selectOption("preview")]);
  await page.getByRole("button", { name: "Delete namespace…" }).click();
  await page.getByRole("dialog").getByText("Keys", { exact: true }).waitFor();
  const confirm = page.getByRole("dialog").getByRole("button", { name: "Delete namespace" });
  await Promise.all([page.waitForEvent("load"), confirm.click()]);
  while ((await run("namespace", "list")).includes("preview")) await page.waitForTimeout(50);
  await Promise.all([page.waitForEvent("load"), page.getByLabel("Namespace").selectOption("staging")]);
});

it("does not tell a confined administrator that the cluster has no backups", async () => {
  await open("Backups");
  await page.getByText("No backups are scheduled").waitFor();
  const token = await run("--namespace", "staging", "token", "create", "staging", "--role", "admin");
  await page.evaluate((text) => localStorage.setItem("clusterd.token", text), token);
  await page.reload();
  await page.getByText("is confined to the namespace staging, which excludes backups").waitFor();
});
