// Uses the web UI as it is deployed: behind Caddy and below a path, on three nodes, with backups on another node than the
// one that serves the page. The tests run in order and share one browser tab.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { after, afterEach, before, it } from "node:test";
import { Cluster, TIMEOUT_MS, actionsOf, launchBrowser, until } from "./support.js";

const WAITING = 250;
const FLOW =
  'import File\nworkflow Take(file: File) -> File { file }\nworkflow Gate() -> Text { signal("open") as Text }';

const cluster = new Cluster(["a", "b", "c"]);
const errors = [];
let browser, page, proxy, base, button, input, shows, confirm;

const run = (...words) => cluster.run("a", ...words);
const open = (address) => page.goto(`${base}/ui/#${address}`);
const post = (route, token = fs.readFileSync(join(cluster.directory, "a", "token"), "utf8").trim()) =>
  fetch(`${base}/v1/${route}`, { method: "POST", headers: { Authorization: `Bearer ${token}` } });

async function startProxy() {
  const probe = net.createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const origin = `http://127.0.0.1:${probe.address().port}`;
  await once(probe.close(), "close");
  const site = ["bind 127.0.0.1", "handle_path /clusterd/* {", `reverse_proxy ${cluster.url("a")}`, "}"];
  cluster.write("Caddyfile", ["{", "admin off", "}", `${origin} {`, ...site, "}", ""].join("\n"));
  const PATH = `${new URL("../../build/caddy/usr/bin", import.meta.url).pathname}:${process.env.PATH}`;
  const options = { cwd: cluster.directory, env: { PATH, HOME: cluster.directory }, stdio: "ignore" };
  proxy = spawn("caddy", ["run", "--config", "Caddyfile"], options);
  base = `${origin}/clusterd`;
  await until("the proxy", () => fetch(`${base}/v1/health`).catch(() => null));
}

async function logIn(token) {
  await input("Or paste a login link").fill((await (await post("login/codes", token)).json()).url);
  await button("Log in").click();
}

before(async () => {
  [browser] = await Promise.all([launchBrowser(), cluster.start()]);
  await startProxy();
  cluster.write("deployed.flow", FLOW);
  await run("process", "register", "deployed.flow");
  page = await browser.newPage({ reducedMotion: "reduce" });
  ({ button, input, shows, confirm } = actionsOf(page));
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("pageerror", (error) => errors.push(error.stack));
  page.on("request", (request) => request.url().startsWith(base) || errors.push(`request to ${request.url()}`));
});

afterEach(() => assert.deepEqual(errors.splice(0), []));

after(async () => {
  await browser?.close();
  if (proxy?.kill("SIGKILL")) await once(proxy, "exit");
  await cluster.stop();
});

it("says that the login has expired on an open page, and returns to that page after the next login", async () => {
  await open("/start/Take");
  await logIn(await run("token", "create", "brief", "--role", "write", "--ttl", "8s"));
  await shows("h1", "Start Take");
  await shows("[role=alert]", "Your login has expired");
  await logIn();
  await shows("h1", "Start Take");
});

it("uploads a large file through the proxy, and outlasts the proxy's errors while the node is down", async () => {
  cluster.write("large.bin", Buffer.alloc(17 << 20, "x"));
  await input("Upload file").setInputFiles(join(cluster.directory, "large.bin"));
  await button("Start workflow").click();
  await shows(".page-header .badge", "Completed");
  await shows("main button", "large.bin (17");
  await cluster.kill("a");
  await shows(".stale", "large.bin");
  await cluster.restart("a");
  await page.locator(".stale").first().waitFor({ state: "detached" });
});

it("takes and verifies a backup in a repository of another node", async () => {
  const words = ["--data-dir", join(cluster.directory, "a"), "secret", "put", "password"];
  execFileSync(process.env.CLUSTERCTL, words, { input: "a password" });
  const repository = ["--repository", join(cluster.directory, "repository"), "--password-secret", "password"];
  await run("backup", "configure", "--later", ...repository, "--node", "c", "--schedule", "0 2 29 2 *");
  await open("/backups");
  await button("Back up now").click();
  await confirm("Start");
  await page.locator(".facts", { hasText: /Last runCompleted/ }).waitFor({ timeout: 4 * TIMEOUT_MS });
  await shows("tr", /Z\s*Complete/);
  fs.renameSync(join(cluster.directory, "repository"), join(cluster.directory, "away"));
  await button("Verify").click();
  await confirm("Start");
  await shows("[role=alert]", "The last verification has failed");
  await page.locator(".facts").getByRole("link", { name: "Failed" }).click();
  await page.getByRole("link", { name: "Task 0" }).first().click();
  await shows(".panel .facts", /Nodec/);
});

it("signals each workflow once although the leader fails during the bulk action", async () => {
  for (let first = 0; first < WAITING; first += 50)
    await Promise.all(Array.from({ length: 50 }, () => post("workflows/Gate/start")));
  await until("three voters", async () =>
    (await cluster.json("a", "member", "list")).every(({ seat }) => seat === "voter"),
  );
  if ((await cluster.json("a", "status")).leader !== "b") await run("leader", "transfer", "b");
  await open("/workflows?process=Gate");
  await button("Act on all that match").click();
  await input("Action").selectOption("signal");
  await input("Name").fill("open");
  await input("Value").fill('"now"');
  let pages = 0;
  await page.route("**/v1/bulk/signal*", async (route) => {
    await route.continue();
    if (++pages === 2) await cluster.kill("b");
  });
  await confirm(`Signal ${WAITING} workflows`);
  assert.ok(pages > 2);
  assert.notEqual((await cluster.json("a", "status")).leader, "b");
  const signals = "SELECT count(*) AS total, count(DISTINCT instance) AS once FROM pi_history WHERE kind = 'signal'";
  assert.deepEqual(await cluster.json("a", "sql", signals), [{ total: WAITING, once: WAITING }]);
});
