// How a worker's process ends: after a stuck step, and after SIGTERM.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { startNode } from "clusterd/testing";
import { SLOWNESS, spawnWorker, until } from "./helpers.js";

const PROGRAM = `
  import { existsSync } from "node:fs";
  worker.task("Hang", () => new Promise(() => {}), { timeoutMs: 50, retries: 0 });
  worker.task("Wait", async ({ file }) => {
    console.log("waits for", file);
    while (!existsSync(file)) await sleep(10);
  }, { retries: 0 });
  worker.task("Signals", async () => {
    process.emit("SIGTERM");
    process.emit("SIGTERM");
    return sleep(200, "finished");
  }, { retries: 0 });`;

let node;
before(async () => (node = await startNode()));
after(() => node.stop());

test("a stuck worker serves until the calls that it then had have ended, and then drains", async (t) => {
  const child = spawnWorker(t, node, PROGRAM, { exitWhenStuck: true });
  const begin = async (name) => {
    const file = `${node.dataDir}.${name}`;
    const id = await node.client.start("Wait", { file });
    await until(() => child.printed.includes(file));
    return () => (writeFileSync(file, ""), node.client.wait(id));
  };
  await child.connected;
  const endEarlier = await begin("earlier");
  await node.client.start("Hang");
  await until(() => child.printed.includes("is stuck"));
  assert.match(child.printed, /a retry of Hang .* waits .*exitWhenStuck: false/);
  await node.client.run("Wait", { file: "." }, { timeoutMs: 60_000 * SLOWNESS }); // Its result comes with a new offer.
  assert.notEqual((await node.client.workers())[0].concurrency, 0);
  const endLater = await begin("later");
  await endEarlier();
  await until(async () => (await node.client.workers())[0].concurrency === 0);
  await endLater();
  assert.deepEqual(await child.exited, [79, null]);
});

test("two SIGTERMs at once count as one", async (t) => {
  const child = spawnWorker(t, node, PROGRAM);
  await child.connected;
  assert.equal(await node.client.run("Signals"), "finished");
  assert.deepEqual(await child.exited, [0, null]);
});
