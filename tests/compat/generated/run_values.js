// Sends the value of each case through the TypeScript SDK beside this file, and writes down what arrives on each route.
// typescript_values.py writes the cases.
import { writeFileSync } from "node:fs";
import { inspect } from "node:util";
import { Client, Worker } from "clusterd";

const wait = { timeoutMs: 20_000 * Number(process.env.CLUSTERD_TEST_SLOWNESS ?? 1) };
const client = new Client();
const upload = await client.upload("package.json");
const describe = (value) => JSON.stringify(inspect(value, { depth: null, breakLength: Infinity, sorted: true }));

async function outcomeOf(action) {
  try {
    return { result: await action() };
  } catch (error) {
    return { refused: describe(String(error)) };
  }
}

async function serving(worker, action) {
  await (worker.register ? worker.register() : worker.declare()); // Release 0.3 has only the second.
  const served = worker.serve();
  try {
    return await action();
  } finally {
    worker.stop();
    await served;
  }
}

async function observe(name) {
  const module = await import(`./${name}/value.js`);
  const make = () => module.make(upload);
  const worker = new Worker();
  const produce = worker.step(`${name}Make`, make, { retries: 0 });
  const consume = worker.step(`${name}Take`, ({ value }) => describe(value), { retries: 0 });
  const routes = {
    argument: (ctx, value) => describe(value),
    result: async (ctx) => describe(await ctx.call(produce)),
    call: (ctx) => ctx.call(consume, { value: make() }),
    run: async (ctx) => describe(await ctx.run("make", make, { retries: 0 })),
    signal: async (ctx) => describe(await ctx.signal("value")),
  };
  worker.workflow(name, (ctx, { route, value }) => outcomeOf(() => routes[route](ctx, value)));

  async function start(route) {
    const args = route === "argument" ? { route, value: make() } : { route };
    if (route !== "signal") return client.start(name, args);
    return (await client.signalWithStart(name, args, { key: name, signal: "value", value: make() })).id;
  }

  const outcomes = {};
  await serving(worker, async () => {
    for (const route of Object.keys(routes)) {
      const outcome = await outcomeOf(async () => client.wait(await start(route), wait));
      outcomes[route] = outcome.result ?? outcome;
    }
  });
  await client.register(`workflow ${name}Json(value: Json) -> Json { value }`);
  outcomes.json = await outcomeOf(async () => describe(await client.run(`${name}Json`, { value: make() }, wait)));
  outcomes.declared = await outcomeOf(() => {
    const declaring = new Worker();
    const parameters = [{ name: "value", type: module.type }];
    declaring.workflow(`${name}Declared`, (ctx, { value }) => describe(value), { parameters });
    return serving(declaring, () => client.run(`${name}Declared`, { value: make() }, wait));
  });
  return outcomes;
}

for (const name of process.argv.slice(2)) writeFileSync(`${name}/outcomes.json`, JSON.stringify(await observe(name)));
