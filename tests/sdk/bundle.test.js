// The SDK runs from a bundle, and finds the daemon that npm has installed.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { build } from "esbuild";

const PROGRAM = `
  import { NonRetryableError, Worker } from "clusterd";
  import { startNode } from "clusterd/testing";
  const worker = new Worker();
  const main = worker.workflow("Main", async (ctx) => {
    let word = "early";
    const said = ctx.run("say", (call) => (call.attempt > 1 ? word : Promise.reject()), { backoffMs: 1 });
    word = "late";
    const refused = ctx.run("refuse", () => Promise.reject(new NonRetryableError())).catch((error) => error);
    return [await said, word, (await refused).name, (await refused).type].join();
  });
  startNode().then(async (node) => {
    await node.serve(worker);
    console.log(await node.client.run(main).finally(node.stop));
  });`;

for (const [format, extension] of [
  ["esm", "mjs"],
  ["cjs", "cjs"],
]) {
  test(`a minified ${format} bundle serves a workflow on the node in node_modules/.bin`, async (t) => {
    const project = mkdtempSync(join(tmpdir(), "bundle-"));
    t.after(() => rmSync(project, { recursive: true }));
    mkdirSync(join(project, "node_modules/.bin"), { recursive: true });
    symlinkSync(process.env.CLUSTERD_PROGRAM, join(project, "node_modules/.bin/clusterd"));
    const outfile = join(project, `dist/main.${extension}`);
    const stdin = { contents: PROGRAM, resolveDir: process.cwd() };
    const { warnings } = await build({ stdin, outfile, format, bundle: true, minify: true, platform: "node" });
    const { stdout } = await promisify(execFile)(process.execPath, [outfile], { cwd: project, env: { PATH: "" } });
    assert.deepEqual([stdout, warnings], ["early,late,StepError,NonRetryableError\n", []]);
  });
}
