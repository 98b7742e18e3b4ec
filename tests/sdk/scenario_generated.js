// The workflow Generated, which executes a tree from scenario_model.py. That file says what each kind of node does.
import { CancelledError, NonRetryableError, StepError } from "clusterd";
import { caught, effect, persistent, worker } from "./scenario_steps.js";

async function attempt({ label, kind }, call) {
  await effect(label);
  if (kind === "fail") throw new NonRetryableError(label);
  if (kind === "stuck" || (kind === "flaky" && call.attempt === 1)) throw new Error("try again");
  return label;
}

worker.step("Attempt", attempt, persistent);

function lane(ctx, name) {
  const seen = [];
  const visit = (node) => kinds[node.kind](node, ...node.parts);
  const signal = (one) => ctx.signal(`${name}-${one}`);
  const first = async (names) => (seen.push(await ctx.race([...names].map(signal))), seen.at(-1));
  const tolerate = async (part) => {
    if (await caught(visit(part), StepError)) seen.push("caught");
  };
  const kinds = {
    async step({ id, outcome, remote }) {
      const args = { label: `${name}/${id}/${seen.length}`, kind: outcome };
      const settings = { retries: 10000, backoffMs: 50, backoffMaxMs: 50 };
      seen.push(
        await (remote ? ctx.call("Attempt", args) : ctx.run(args.label, (call) => attempt(args, call), settings)),
      );
    },
    sleep: ({ ms }) => ctx.sleep(ms),
    first: async ({ names }) => void (await first(names)),
    async loop({ id, names, last }, ...body) {
      ctx.publish(`at-${id}`, true);
      while ((await first(names))[0] !== last) for (const part of body) await visit(part);
    },
    async handlers({ id, names, last }) {
      const waits = new Map();
      const handle = async (one) => {
        for (;;) seen.push(await waits.set(one, signal(one)).get(one));
      };
      ctx.publish(`at-${id}`, true);
      for (const one of names) if (one !== last) void caught(handle(one), CancelledError);
      try {
        seen.push(await signal(last));
      } finally {
        for (const wait of waits.values()) wait.cancel();
      }
    },
    async sequence(_, ...parts) {
      for (const part of parts) await visit(part);
    },
    async parallel(_, ...parts) {
      const lanes = parts.map((part) => lane(ctx, `${name}.${part.id}`));
      await Promise.all(lanes.map((one, index) => one.tolerate(parts[index])));
      seen.push(lanes.map((one) => one.seen));
    },
    async child({ signals }, tree) {
      const child = ctx.start("Generated", { name: `${name}.${tree.id}`, tree });
      for (const [one, value] of signals) await child.signal(one, value);
      seen.push(await child);
    },
    catch: (_, part) => tolerate(part),
    finally: (_, body, cleanup) => visit(body).finally(() => tolerate(cleanup)),
  };
  return { seen, visit, tolerate };
}

worker.workflow("Generated", async (ctx, { name, tree }) => {
  const { seen, visit } = lane(ctx, name);
  try {
    await visit(tree);
    return seen;
  } finally {
    ctx.publish("seen", seen);
  }
});
