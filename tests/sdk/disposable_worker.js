// The same worker as disposable_worker.py, for test_disposable.py.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Encryption, Worker } from "clusterd";
import { z } from "zod";

const { CLEAN_UP, EVENTS, KEY, OPTIONS = "{}" } = process.env;
const kept = [];
const note = (...event) => appendFileSync(EVENTS, `${JSON.stringify(event)}\n`);
const failed = ({ name, cause, attempt, willRetry, error }) =>
  note("failed", name, cause, attempt, willRetry, error.message);
const options = JSON.parse(OPTIONS.replace(/_(.)/g, (_, letter) => letter.toUpperCase()));
const client = new Client({ codec: KEY && new Encryption(KEY) });
const worker = new Worker({ client, middleware: [{ failed }], ...options });

async function work({ name, gate, crash, leak = 0 }) {
  note("began", name);
  while (gate && !existsSync(`${EVENTS}.${gate}`)) await sleep(10);
  if (crash) process.kill(process.pid, "SIGKILL");
  kept.push(Buffer.alloc(leak, 1));
  return process.pid;
}

worker.task("Work", work, { retries: 1, backoffMs: 1 });
worker.task("Once", work, { retries: 0 });
worker.task("Hang", work, { retries: 0, timeoutMs: 200 });
worker.task("HangTwice", work, { retries: 1, timeoutMs: 200, backoffMs: 2000 });
worker.workflow("Runs", (ctx, args) => ctx.run("work", () => work(args), { retries: 1, backoffMs: 1 }));
worker.task("Parse", ({ text }, call) => (call.log("parsing", text), BigInt(text)), { retries: 0 });
worker.task("Stray", ({ text }) => void setImmediate(BigInt, text)); // It throws after the attempt has ended.
worker.workflow("Counts", async (ctx) => {
  const number = await ctx.signal("number", { schema: z.number({ error: (issue) => `not ${issue.input}` }) });
  ctx.log("got", number);
  return ctx.run("parse", () => BigInt(`private-${number}`), { retries: 0 });
});
await worker.run();
note("returned");
while (CLEAN_UP && !existsSync(`${EVENTS}.${CLEAN_UP}`)) await sleep(10);
