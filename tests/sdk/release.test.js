// The release of a lease during an outage waits for the lease's expiry at most, whatever `retryForMs` is.
import { test } from "node:test";
import { Client } from "clusterd";
import { startNode } from "clusterd/testing";

test("a release gives up when the lease expires", { timeout: 120000 }, async () => {
  const node = await startNode();
  await new Client({ dataDir: node.dataDir, retryForMs: 150000 }).lock("a", () => node.stop(), { ttlMs: 4000 });
});
