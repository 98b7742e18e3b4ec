// The worker program of the tests. It serves steps.flow.
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, NonRetryableError, Worker } from "clusterd";

// Breaks the connections to the leader, and creates a file when the client has found the leader again.
const client = process.env.RETURNED_FILE ? new Client() : undefined;
process.on("SIGUSR2", async () => {
  client.transport.node.connections.close();
  while (client.transport.leader) await sleep(5);
  while (!client.transport.leader) await sleep(5);
  await writeFile(process.env.RETURNED_FILE, "");
});

await new Worker({ client, concurrency: 8 })
  .process("Double", ({ n }) => {
    process.stdout.write('{"call": "printed by the function"');
    return 2 * n;
  })
  .process("Flaky", async (_, { attempt }) => {
    if (attempt < 2) throw new Error("not yet");
    return attempt;
  })
  .process("Fatal", () => {
    throw new NonRetryableError("no \0 way \ud800");
  })
  .process("Slow", ({ ms }, call) => sleep(ms, `${call.instance}/${call.ref}`))
  .process("Steady", ({ ms }, call) => sleep(ms, `${call.instance}/${call.ref}`))
  .process("Block", async ({ marker }, { signal }) => {
    const aborted = once(signal, "abort");
    await writeFile(marker, "started");
    await aborted;
    await writeFile(marker, "cancelled");
    return "done";
  })
  .process("Bad", ({ kind }) => {
    if (kind === "object") throw { code: 7 };
    if (kind === "huge") return "x".repeat(40_000_000);
    return { nan: NaN, nul: "\0", map: new Map([[1, 2]]), integer: [2n ** 70n + 1n] }[kind];
  })
  .process("Upper", async ({ file }, call) => {
    const result = join(await call.directory(), "upper.txt");
    await writeFile(result, (await readFile(await call.inputFile(file), "utf8")).toUpperCase());
    return call.outputFile(result);
  })
  .run();
