// The counterpart of queues.py for clusterd's TypeScript SDK and BullMQ, with the same arguments and output.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

const [system, mode] = process.argv.slice(2);
const BATCH = 500;
const all = Array.from({ length: BATCH }, (_, n) => ({ n }));

// Starts all tasks with one request, or each with a request of its own.
async function startAll(bulk, single) {
  if (process.env.STARTS === "bulk") return bulk();
  const started = [];
  for (const data of all) started.push(await single(data));
  return started;
}

// Each returns a function that starts a batch, which returns a function that waits for the last result.
const systems = {
  async clusterd() {
    const { Client, Worker } = await import("clusterd");
    const [worker, client] = [new Worker({ concurrency: 256 }), new Client()];
    const add = worker.task("Add", ({ n }) => n + 1);
    await (mode === "worker" ? worker.run() : worker.declare());
    return async () => {
      const ids = await startAll(
        () => client.startMany(add, all),
        (data) => client.start(add, data),
      );
      return () => client.wait(ids.at(-1));
    };
  },
  async bullmq() {
    const { Queue, Worker } = await import("bullmq");
    const connection = { host: "127.0.0.1" };
    const settings = process.env.SETTINGS === "tuned" ? { concurrency: 256 } : {};
    if (mode === "worker")
      await new Worker("add", async ({ data }) => data.n + 1, { connection, ...settings, autorun: false }).run();
    const queue = new Queue("add", { connection });
    return async () => {
      const jobs = await startAll(
        () => queue.addBulk(all.map((data) => ({ name: "add", data }))),
        (data) => queue.add("add", data),
      );
      const last = jobs.at(-1);
      return async () => {
        // Polling one job costs less than receiving the events of all.
        while (!(await last.isCompleted())) await sleep(5);
        return (await queue.getJob(last.id)).returnvalue;
      };
    };
  },
};

const start = await systems[system]();
if (mode === "worker") process.exit();
assert.equal(await (await start())(), BATCH);
const begun = performance.now();
let [batches, wait] = [1, await start()];
for (; performance.now() - begun < mode * 1000; batches++) {
  const previous = wait;
  wait = await start();
  assert.equal(await previous(), BATCH);
}
assert.equal(await wait(), BATCH);
const ms = performance.now() - begun;
console.log((batches * BATCH * 1000) / ms, ms / batches);
process.exit();
