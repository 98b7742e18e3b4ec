// A workflow whose code is generated from a seed, for property tests. Every operation is named after everything that the
// function has seen so far, so a replay that sees anything in another order does not match.
import { createHash } from "node:crypto";
import { CancelledError, NonRetryableError, StepError, TimeoutError } from "clusterd";

export const SIGNALS = 4;

/** Returns a function that gives whole numbers below its argument. */
export function seeded(seed) {
  let draws = 0;
  return (limit) => createHash("sha256").update(`${seed}/${draws++}`).digest().readUInt32BE() % limit;
}

const LEAVES = ["run", "run", "failure", "flaky", "call", "sleep", "signal", "signal", "values", "child", "dropped"];
const BRANCHES = ["sequence", "sequence", "all", "all", "allSettled", "promiseRace", "race", "catch", "finally"];

function generate(pick, depth) {
  const node = { ms: pick(4) * 10, hops: pick(4) };
  if (depth === 0 || (depth < 3 && pick(4) === 0)) return { ...node, kind: LEAVES[pick(LEAVES.length)] };
  const parts = Array.from({ length: 2 + pick(2) }, () => generate(pick, depth - 1));
  return { ...node, kind: BRANCHES[pick(BRANCHES.length)], parts };
}

function expected(error) {
  if (![CancelledError, StepError, TimeoutError].some((type) => error instanceof type)) throw error;
  return error.name;
}

function interpreter(ctx, received, onRun) {
  let state = "start";
  const see = (value) =>
    (state = createHash("sha256")
      .update(state + JSON.stringify(value))
      .digest("hex")
      .slice(0, 12));
  const each = (node) => node.parts.map(evaluate);
  const signal = (timeoutMs) => {
    const wait = ctx.signal("number", { timeoutMs });
    wait.then((number) => received.push(number), expected);
    return wait;
  };
  const kinds = {
    run: () => ctx.run(`run-${state}`, (call) => (onRun(call), Math.random())),
    failure: () => ctx.run(`failure-${state}`, () => Promise.reject(new NonRetryableError("no"))),
    flaky: ({ ms }) =>
      ctx.run(`flaky-${state}`, ({ attempt }) => (attempt > 1 ? attempt : Promise.reject(new Error("not yet"))), {
        backoffMs: ms + 1,
      }),
    call: () => ctx.call("Mirror", { state }),
    sleep: ({ ms }) => ctx.sleep(ms),
    signal: ({ ms }) => signal(ms + 1),
    values: () => (ctx.publish("state", state), [ctx.now(), ctx.random(), ctx.uuid(), ctx.changed(state)]),
    child: ({ ms }) => ctx.start("Nap", { ms }),
    dropped: ({ ms }) => ctx.race([signal(1000), ctx.sleep(ms)]),
    sequence: async ({ parts }) => {
      for (const part of parts) await evaluate(part).catch(expected);
    },
    all: (node) => Promise.all(each(node)),
    allSettled: async (node) => (await Promise.allSettled(each(node))).map(({ status }) => status),
    promiseRace: (node) => Promise.race(each(node)),
    race: ({ parts }) => ctx.race(parts.map((part) => () => evaluate(part))),
    catch: ({ parts }) => evaluate(parts[0]).catch((error) => (see(expected(error)), evaluate(parts[1]))),
    finally: ({ parts }) => evaluate(parts[0]).finally(() => evaluate(parts[1])),
  };
  async function evaluate(node) {
    for (let hop = 0; hop < node.hops; hop++) await null;
    return see([node.kind, await kinds[node.kind](node)]);
  }
  return { evaluate, signal, state: () => state };
}

/** Adds the workflow Generated. It ends when it has had all the signals. `onRun` gets the call of each plain run. */
export function addGenerated(worker, onRun) {
  worker.step("Mirror", ({ state }) => state);
  worker.workflow("Nap", async (ctx, { ms }) => (await ctx.sleep(ms), ms));
  worker.workflow("Generated", async (ctx, { seed }) => {
    const received = [];
    const { evaluate, signal, state } = interpreter(ctx, received, onRun);
    const outcome = await evaluate(generate(seeded(seed), 3)).catch(expected);
    for (let waits = 0; received.length < SIGNALS && waits < 200; waits++) await signal(200).catch(expected);
    const result = { outcome, state: state(), received: received.sort() };
    ctx.publish("returned", result);
    return result;
  });
}
