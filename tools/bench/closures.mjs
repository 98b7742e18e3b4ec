// Measures the CPU time that a TypeScript worker takes for a fan-out of 10,000 unchanged closures, and for one of 1,000.
//
//     (cd sdk/typescript && ../../node_modules/.bin/tsc) && node tools/bench/closures.mjs build/release/src/daemon/clusterd
//
// The exit code is 1 if a ratio is over the limit. CLUSTERD_SDK names another build of the SDK than sdk/typescript/dist.
import { fork } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

const [FEW, MANY, LIMIT] = [1000, 10_000, 12];
const sdk = process.env.CLUSTERD_SDK ?? "../../sdk/typescript/dist";
const require = createRequire(import.meta.url);

// An async step keeps its slot, so all but the first start late.
const STEPS = { Sync: (n) => n, Async: async (n) => n };

async function serve() {
  const worker = new (require(`${sdk}/index.js`).Worker)();
  for (const name in STEPS)
    worker.workflow(name, async (ctx, { count }) => {
      const runs = Array.from({ length: count }, (_, n) => ctx.run("step", () => STEPS[name](n)));
      return (await Promise.all(runs)).length;
    });
  await worker.declare();
  process.on("message", () => process.send(process.cpuUsage())).send("ready");
  await worker.serve();
}

async function measure(program) {
  const node = await require(`${sdk}/testing/index.js`).startNode({ program });
  const child = fork(fileURLToPath(import.meta.url), { env: { CLUSTERD_SDK: sdk, CLUSTERD_DATA_DIR: node.dataDir } });
  const used = async () => {
    child.send("usage");
    const [{ user, system }] = await once(child, "message");
    return (user + system) / 1e6;
  };
  const seconds = async (name, count) => {
    const before = await used();
    await node.client.run(name, { count });
    return (await used()) - before;
  };
  try {
    await once(child, "message");
    for (const name in STEPS) {
      const few = [];
      for (let round = 0; round < 3; round++) few.push(await seconds(name, FEW));
      const [median, many] = [few.sort((left, right) => left - right)[1], await seconds(name, MANY)];
      const times = `${MANY} closures (${many.toFixed(2)} s) / ${FEW} (${median.toFixed(2)} s)`;
      console.log(`${name}: worker CPU for ${times}: ${(many / median).toFixed(1)} (limit ${LIMIT})`);
      if (many / median > LIMIT) process.exitCode = 1;
    }
  } finally {
    child.kill("SIGKILL");
    await node.stop();
  }
}

await (process.send ? serve() : measure(process.argv[2]));
