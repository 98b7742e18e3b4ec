// Starts a cluster on loopback and a headless browser, for the tests of the web UI.
import { execFile, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

export const TIMEOUT_MS = 30_000 * Number(process.env.CLUSTERD_TEST_SLOWNESS || 1);

/** Returns the first truthy result of `check`. */
export async function until(what, check) {
  for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await sleep(100)) {
    const result = await check();
    if (result) return result;
  }
  throw new Error(`timed out waiting for ${what}`);
}

export class Cluster {
  directory = fs.mkdtempSync(join(tmpdir(), "clusterd-web-"));
  #children = new Map();
  #urls = new Map();

  constructor(names) {
    this.names = names;
    this.write("secret", randomBytes(32).toString("base64"));
    process.on("exit", () => this.#children.forEach((child) => child.kill("SIGKILL")));
  }

  write(name, text) {
    fs.writeFileSync(join(this.directory, name), text, { mode: 0o600 });
  }

  #firstLine(name, file) {
    const path = join(this.directory, name, file);
    return fs.existsSync(path) ? fs.readFileSync(path, "utf8").split("\n")[0] : "";
  }

  url(name) {
    return this.#urls.get(name);
  }

  async start(options = () => []) {
    for (const name of this.names) await this.startNode(name, "--listen", "127.0.0.1:0", ...options(name));
    for (const name of this.names) await this.run(name, "status", "--wait");
  }

  async startNode(name, ...options) {
    const log = fs.openSync(join(this.directory, `${name}.log`), "a");
    const first = this.names[0];
    const words = ["--data-dir", name, "--name", name, "--secret-file", "secret", "--expect", `${this.names.length}`];
    if (name !== first) words.push("--join", this.#firstLine(first, "endpoint"));
    const child = spawn(process.env.CLUSTERD, [...words, ...options], {
      cwd: this.directory,
      stdio: ["ignore", log, log],
    });
    fs.closeSync(log);
    this.#children.set(name, child);
    await until(`node ${name} to listen`, () => {
      if (child.exitCode !== null) throw new Error(`node ${name} exited: ${this.#firstLine(".", `${name}.log`)}`);
      return this.#firstLine(name, "endpoint");
    });
    this.#urls.set(name, await until(`node ${name} to serve HTTP`, () => this.#firstLine(name, "http-endpoint")));
  }

  /** Starts a node that was killed, at its earlier addresses. */
  async restart(name) {
    const addresses = ["--listen", this.#firstLine(name, "endpoint"), "--http", new URL(this.url(name)).host];
    for (const file of ["endpoint", "http-endpoint"]) fs.rmSync(join(this.directory, name, file));
    await this.startNode(name, ...addresses);
    await this.run(name, "status", "--wait");
  }

  /** Runs clusterctl on a node and returns its output. */
  run(name, ...words) {
    return this.runWith({}, name, ...words);
  }

  async runWith(environment, name, ...words) {
    const env = { ...process.env, ...environment };
    const all = ["--data-dir", name, "--timeout", `${TIMEOUT_MS}ms`, ...words];
    return (await promisify(execFile)(process.env.CLUSTERCTL, all, { cwd: this.directory, env })).stdout.trim();
  }

  async json(name, ...words) {
    return JSON.parse(await this.run(name, "-o", "json", ...words));
  }

  async kill(name, signal = "SIGKILL") {
    const child = this.#children.get(name);
    this.#children.delete(name);
    if (child.exitCode === null && child.kill(signal)) await once(child, "exit");
  }

  /** Tasks outlive their node, so the tests must have stopped their jobs. */
  async stop() {
    await Promise.all([...this.#children.keys()].map((name) => this.kill(name)));
    fs.rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** The usual ways to find and use the parts of a page. */
export function actionsOf(page) {
  const button = (name) => page.getByRole("button", { name, exact: true });
  return {
    button,
    input: (name) => page.getByLabel(name, { exact: true }),
    shows: (selector, text) => page.locator(selector, { hasText: text }).first().waitFor(),
    async confirm(name) {
      await button(name).click();
      await page.locator("dialog").waitFor({ state: "detached" });
    },
  };
}

export function launchBrowser() {
  return chromium.launch({
    executablePath: execFileSync("sh", ["-c", "command -v chromium-headless-shell"], { encoding: "utf8" }).trim(),
    // Chromium refuses to start its sandbox as root.
    chromiumSandbox: process.getuid() !== 0,
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
    ],
  });
}
