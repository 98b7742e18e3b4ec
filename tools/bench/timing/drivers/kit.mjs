// What the rows do with TypeScript's test kit. kit.py has the same in Python.
import { createRequire } from "node:module";
import { chain, worker } from "./worker.mjs";

const { TestCluster, crashTest, startNode } = createRequire(import.meta.url)("clusterd/testing");

export const simulate = (n) => new TestCluster(worker).run(chain, { n });

export const crash = (n) => crashTest(worker, chain, { n }, { reset: () => {}, observe: () => null });

export async function node() {
  const { client, stop } = await startNode();
  try {
    await client.put("key", "stored");
    return await client.get("key");
  } finally {
    await stop();
  }
}
