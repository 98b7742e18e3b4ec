// The counterpart of queues.py for clusterd's TypeScript SDK and BullMQ, with the same arguments and output. Its
// clients share one process, and each has its own connection.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { input, schema } from "./payloads.mjs";

const [system, mode] = process.argv.slice(2);
const isBulk = process.env.STARTS === "bulk";
const CLIENTS = isBulk ? 1 : Number(process.env.STARTS);
const BATCH = Math.floor(500 / CLIENTS);
const all = Array.from({ length: BATCH }, (_, n) => ({ ...Object(input(n)), n }));
const latencies = [];

async function timed(start, data) {
  const begun = performance.now();
  const started = await start(data);
  latencies.push(performance.now() - begun);
  return started;
}

// Starts all tasks with one request, or each with a request of its own.
async function startAll(bulk, single) {
  if (isBulk) return timed(bulk);
  const started = [];
  for (const data of all) started.push(await timed(single, data));
  return started;
}

// Each returns a function that starts a batch, which returns a function that waits for the last result.
const systems = {
  async clusterd() {
    const { Client, Worker } = await import("clusterd");
    const [worker, client] = [new Worker({ concurrency: 256 }), new Client()];
    const add = worker.task("Add", ({ n }) => n + 1, { schema });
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
    const add = async ({ data }) => (schema?.parse(data) ?? data).n + 1;
    if (mode === "worker") await new Worker("add", add, { connection, ...settings, autorun: false }).run();
    const queue = new Queue("add", { connection });
    return async () => {
      const jobs = await startAll(
        () => queue.addBulk(all.map((data) => ({ name: "add", data }))),
        (data) => queue.add("add", data),
      );
      const last = jobs.at(-1);
      return async () => {
        // Polling one job costs less than receiving the events of all.
        while (!(await last.isCompleted())) await sleep(20);
        return (await queue.getJob(last.id)).returnvalue;
      };
    };
  },
};

async function runClient(start, until) {
  let [batches, wait] = [1, await start()];
  for (; performance.now() < until; batches++) {
    const previous = wait;
    wait = await start();
    assert.equal(await previous(), BATCH);
  }
  assert.equal(await wait(), BATCH);
  return batches * BATCH;
}

if (mode === "worker") await systems[system]().then(() => process.exit());
const clients = await Promise.all(Array.from({ length: CLIENTS }, systems[system]));
await Promise.all(clients.map((start) => runClient(start, 0)));
latencies.length = 0;
const begun = performance.now();
const counts = await Promise.all(clients.map((start) => runClient(start, begun + mode * 1000)));
const tasks = counts.reduce((sum, count) => sum + count);
const rate = (tasks * 1000) / (performance.now() - begun);
latencies.sort((a, b) => a - b);
const percentile = (share) => latencies[Math.floor(latencies.length * share)];
console.log(`${rate} ${percentile(0.5)} ${percentile(0.99)} ${tasks + CLIENTS * BATCH}`);
process.exit();
