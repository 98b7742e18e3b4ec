// What the tests of the TypeScript SDK share.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "clusterd";
import { TestCluster } from "clusterd/testing";

/** Multiplies each deadline whose expiry is a failure. */
export const SLOWNESS = Number(process.env.CLUSTERD_TEST_SLOWNESS || 1);

/** Waits until `condition` gives something true, and returns that. */
export async function until(condition) {
  const deadline = Date.now() + 60000 * SLOWNESS;
  // Quick polling would take the CPU from what it waits for.
  for (let pause = 20; ; pause = Math.min(pause * 1.1, 100)) {
    const result = await condition();
    if (result) return result;
    assert.ok(Date.now() < deadline, `still false: ${condition}`);
    await sleep(pause);
  }
}

export async function collect(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

/** Runs `test` while the worker is serving, and returns its result. */
export async function serving(worker, test) {
  const served = worker.serve();
  try {
    return await Promise.race([test(), served.then(() => assert.fail("the worker has stopped"))]);
  } finally {
    worker.stop();
    await served;
  }
}

/** Starts a function in a new TestCluster. */
export function startFunction(body, { worker = new Worker(), schema, args, ...options } = {}) {
  const workflow = worker.workflow("Main", body, { schema });
  const cluster = new TestCluster(worker, { now: 0, ...options });
  return Object.assign(cluster.start(workflow, args), { cluster });
}

export async function logOf(client, id) {
  return (await collect(client.logs(id))).map((record) => record.text).join("");
}

/** The command for a program. WORKER_RUNTIME is that of another runtime, such as "deno run -A". */
export function commandFor(program) {
  if (!process.env.WORKER_RUNTIME) return [process.execPath, "--input-type=module", "-e", program];
  const file = `worker-${randomUUID()}.mjs`;
  writeFileSync(file, program);
  return [...process.env.WORKER_RUNTIME.split(" "), file];
}

/** Starts a worker in a process of its own, which ends with the test. `code` adds functions to `worker`. `options` may be source text. */
export function spawnWorker(t, node, code, options = {}, environment = {}) {
  const program = `
    import { Worker } from "clusterd";
    import { setTimeout as sleep } from "node:timers/promises";
    const worker = new Worker(${typeof options === "string" ? options : JSON.stringify(options)});
    ${code}
    await worker.run();`;
  const env = { ...process.env, CLUSTERD_DATA_DIR: node.dataDir, ...environment };
  const [command, ...args] = commandFor(program);
  const child = spawn(command, args, { env });
  t.after(() => child.kill("SIGKILL"));
  child.printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (child.printed += text));
  child.exited = once(child, "exit");
  const isConnected = async () => (await node.client.workers()).some(({ pid }) => pid === child.pid);
  child.connected = until(() => child.killed || isConnected());
  return child;
}
