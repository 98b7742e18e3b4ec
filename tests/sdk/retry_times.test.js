// RetryableError and jitter.
import assert from "node:assert/strict";
import { after, before, mock, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RetryableError, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { until } from "./helpers.js";

const HOUR = 3_600_000;
mock.method(console, "error", () => {});
const worker = new Worker({ concurrency: 1 });

async function limited({ delay, pause }, call) {
  if (pause) await sleep(pause);
  if (call.attempt === 1) throw new RetryableError("too many requests", { after: delay });
  return call.attempt;
}
const fail = () => Promise.reject(new Error("no"));
const spread = { backoffMs: 1000 * HOUR, jitter: true };
worker.task("Fetch", limited, { backoffMs: 1 });
worker.workflow("Runs", (ctx, args) => ctx.run("limited", (call) => limited(args, call), { backoffMs: 1 }));
worker.task("Spread", fail, spread);
worker.workflow("SpreadRun", (ctx) => ctx.run("fail", fail, spread));

let node, client;
before(async () => {
  ({ client } = node = await startNode());
  await node.serve(worker);
});
after(() => node.stop());

async function hoursUntilRetry(id) {
  const query = `SELECT due_ms - called_ms AS delay FROM pi_call WHERE instance = ${id} AND state = 'backoff'`;
  return (await until(async () => (await client.sql(query))[0])).delay / HOUR;
}

for (const [name, pause] of [["Fetch"], ["Runs"], ["Runs", 100]])
  test(`${name} says when it is retried, after ${pause ?? 0} ms`, async () => {
    const waiting = await client.start(name, { delay: 100 * HOUR, pause });
    assert.equal(Math.floor(await hoursUntilRetry(waiting)), 100);
    assert.equal(await client.run(name, { delay: 0.5, pause }), 2);
  });

for (const name of ["Spread", "SpreadRun"])
  test(`jitter spreads the retries of ${name}`, async () => {
    const delays = await Promise.all((await client.startMany(name, Array(20).fill({}))).map(hoursUntilRetry));
    assert.ok(Math.min(...delays) < 300 && Math.max(...delays) > 700 && Math.max(...delays) < 1001, `${delays}`);
  });

test("a test cluster waits as long", async () => {
  const cluster = new TestCluster(worker);
  assert.equal(await cluster.run("Fetch", { delay: 5 * HOUR }), 2);
  assert.equal(cluster.elapsedMs, 5 * HOUR);
});

test("a delay must be a number", () => {
  for (const delay of ["120", NaN]) assert.throws(() => new RetryableError("", { after: delay }), /after must be/);
  assert.equal(new RetryableError("", { after: -1 }).after, 0);
});
