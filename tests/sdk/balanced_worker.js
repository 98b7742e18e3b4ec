// The same worker as balanced_worker.py, for test_balancers.py. It can also block its event loop.
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Worker } from "clusterd";

const name = process.argv[2];
const client = new Client();
const worker = new Worker({ client, concurrency: 8, cache: 0 });
const once = { retries: 0 };

async function hold({ n }) {
  writeFileSync(`${name}.${n}`, "", { flag: "wx" });
  while (!existsSync(`${name}.end`)) await sleep(50);
  return n;
}

worker.task(`${name}Hold`, hold, once);
worker.task(`${name}Upload`, async ({ path }) => (await client.upload(path)).size, once);
worker.task(`${name}Block`, ({ ms }) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms), once);
worker.workflow(`${name}Count`, async (ctx, { to }) => {
  let total = 0;
  for (let i = 0; i < to; i++) total += await ctx.run("one", () => 1, once);
  return total;
});
await worker.run();
