// Uses the page of examples/chat in Chromium, with each language's agent. chat_page.sh provides the files.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, describe, test } from "node:test";
import { startNode } from "clusterd/testing";
import { launchBrowser } from "./browser.js";
import { collect, SLOWNESS, until } from "./helpers.js";

const AGENTS = {
  TypeScript: [process.execPath, "chat/agent.mjs"],
  Python: [process.env.CLUSTERD_PYTHON ?? "python3", "chat/agent.py"],
};
const MARKUP = '<img src=x onerror="document.title=1"> <b>bold</b> &amp; data: event:end';

const words = (count) => Array.from({ length: count }, (_, index) => `w${index}`).join(" ");
const planFor = (question) => `You asked: ${question} I would like to look that up. `;

let browser;
before(async () => (browser = await launchBrowser()));
after(() => browser.close());

for (const [language, [program, file]] of Object.entries(AGENTS)) {
  describe(`the agent in ${language}`, { timeout: 200000 * SLOWNESS }, () => {
    let node, agent, url;

    async function startAgent(tokenMs) {
      agent?.kill("SIGKILL");
      const env = { ...process.env, CLUSTERD_DATA_DIR: node.dataDir, PORT: "0", TOKEN_MS: String(tokenMs) };
      agent = spawn(program, [file], { env, stdio: ["ignore", "pipe", "inherit"] });
      const exited = once(agent, "exit").then(([code]) => `exited with ${code}`);
      url = String(await Promise.race([once(agent.stdout, "data"), exited])).trim();
      assert.match(url, /^http:\/\/127\.0\.0\.1:\d+$/);
    }

    before(async () => {
      node = await startNode({ args: ["--http-origins", "*"] });
      await startAgent(10);
    });

    after(async () => {
      agent.kill("SIGKILL");
      await node.stop();
    });

    /** Returns when the first tokens have arrived. */
    async function ask(t, question) {
      const page = await browser.newPage();
      t.after(() => page.close());
      const requests = [];
      page.on("request", (request) => requests.push(request));
      await page.goto(`${url}/?from=mail`);
      await page.getByLabel("Question").fill(question);
      await page.getByRole("button", { name: "Ask" }).click();
      const text = () => page.locator("#answer").textContent();
      await until(async () => (await text()).startsWith("You asked: "));
      const press = async (name, status) => {
        await page.getByRole("button", { name }).click();
        await until(async () => (await page.getByRole("status").textContent()) === status);
      };
      return { page, requests, text, press };
    }

    test("the page resumes its stream after a reload, keeps chunks as text, and approves by link", async (t) => {
      const question = `${MARKUP} ${words(60)}`;
      const { page, requests, text, press } = await ask(t, question);
      await page.reload();
      await press("Approve", "answered");
      assert.equal(await text(), `${planFor(question)}The library has 3 books about that. `);
      assert.deepEqual([await page.locator("#answer *").count(), await page.title()], [0, "Chat"]);
      const streams = requests.filter((request) => request.url().includes("/streams/chat"));
      const [first, second, ...more] = streams.map((one) => Number(new URL(one.url()).searchParams.get("after")));
      assert.deepEqual([first, second >= 3, more], [0, true, []]);
      assert.ok(requests.every((request) => !request.headers().authorization));
    });

    test("the stop button ends the running step", async (t) => {
      const { text, press } = await ask(t, "w ".repeat(3000));
      await press("Stop", "stopped");
      assert.doesNotMatch(await text(), /look that up/);
      const [{ id }] = await collect(node.client.list());
      const plan = (await collect(node.client.calls(id))).find(({ process }) => ["plan", "model"].includes(process));
      assert.equal(plan.state, "cancelled");
    });

    if (language !== "TypeScript") return; // The rest is about the page alone.

    test("a step that is repeated after a kill shows its text once", async (t) => {
      const question = words(200);
      const { text, press } = await ask(t, question);
      await startAgent(0);
      await press("Decline", "declined");
      assert.equal(await text(), planFor(question));
    });
  });
}
