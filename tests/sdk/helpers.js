// What the tests of the TypeScript SDK share.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** Waits until `condition` gives something true, and returns that. */
export async function until(condition) {
  const deadline = Date.now() + 60000;
  for (;;) {
    const result = await condition();
    if (result) return result;
    assert.ok(Date.now() < deadline, `still false: ${condition}`);
    await sleep(20);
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
