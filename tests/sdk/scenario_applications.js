// The workflows and programs of test_applications.py. scenario_applications.py has the same ones.
import { once } from "node:events";
import { Client, NonRetryableError, RequestError, StepError, TimeoutError, Worker, WorkflowError } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { z } from "zod";
import { collect, until } from "./helpers.js";
import { caught, effect, persistent, range, step, worker } from "./scenario_steps.js";

const TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

const fields = ({ value, position, ref, attempt }) => [value, position, ref, attempt];

// Replies to "add" with the number of items, after a step. It ends when it is idle, or unanswered at "quit".
const basket = worker.workflow("Basket", async (ctx, { idle_ms: timeoutMs = 600_000 }) => {
  const items = [];
  for (;;) {
    const request = await caught(ctx.request("add", { timeoutMs, schema: z.string() }), TimeoutError);
    if (request instanceof TimeoutError || request.value === "quit") return items;
    if (request.value === "dodo") request.refuse("sold out", { left: 0 });
    else request.reply(items.push(await step(ctx, "check", request.value)));
  }
});

// Uses a basket that it does not own, and one that is its child.
const concierge = worker.workflow("Concierge", async (ctx, other) => {
  const seen = [await ctx.ask(other, "add", "tea", { start: { workflow: basket } })];
  await ctx.send(other, "add", "jam");
  for (const item of ["dodo", "quit"]) {
    const { reason, details } = await caught(ctx.ask(other, "add", item), RequestError);
    seen.push([reason, details]);
  }
  const child = ctx.start(basket);
  return [...seen, await ctx.wait(other), await child.ask("add", "oil")];
});

const recite = worker.step("Recite", ({ words }, call) => words.forEach(call.stream("words").write), persistent);

// The function, a run whose first attempt fails, and a step write to one stream.
const talk = worker.workflow("Talk", async (ctx) => {
  const stutter = (call) => {
    call.stream("words").write(`try ${call.attempt}`);
    if (call.attempt === 1) throw new Error("again");
  };
  ctx.stream("words").write("first");
  await ctx.run("stutter", stutter, persistent);
  await ctx.call(recite, { words: ["a", "b\n\ndata: é"] });
  ctx.stream("words").write({ last: true });
});

worker.workflow("Counting", async (ctx, { rounds }) => {
  const count = async (call) => {
    for (const n of range(5)) call.stream("numbers").write(await effect("number", n));
  };
  for (const number of range(rounds)) {
    ctx.stream("numbers").write(number);
    await ctx.run("count", count, persistent);
  }
});

worker.workflow("Generate", async (ctx) => {
  const endless = async (call) => {
    call.stream("words").write("began");
    await once(call.signal, "abort");
    await effect("stopped");
  };
  await ctx.run("endless", endless, { interruptible: true });
});

worker.workflow("Limited", async (ctx) => {
  const alone = () => effect("began").then(() => effect("ended"));
  await Promise.all(range(3).map(() => ctx.run("alone", alone, { concurrency: 1, rate: "100/s", limitBy: "ann" })));
});

const pay = worker.workflow("Pay", async (ctx) => {
  ctx.publish("link", await ctx.link("paid", { ttlMs: 600_000 }));
  return ctx.signal("paid");
});

const hook = worker.workflow("Hook", async (_, { request }) => request.body);

// Returns a value that each run of its first step makes anew, unless the signal "go" is false.
const fragile = worker.workflow("Fragile", async (ctx) => {
  ctx.label("stage", "begun");
  const madeBy = await ctx.run("make", (call) => call.instance);
  if ((await ctx.signal("go")).includes(ctx.instance)) throw new NonRetryableError("the printer is on fire");
  return madeBy;
});

const impatient = worker.workflow("Impatient", async (ctx) => {
  const error = await caught(ctx.start(basket, {}, { labels: { for: "impatient" }, deadlineMs: 50 }), StepError);
  return [error.reason, error.message];
});

const leap = worker.workflow("Leap", async () => {}, { schedule: "0 3 29 2 *", pinned: true });

/** Returns the JSON of a response, or the status of a refusal. */
async function fetchJson(url, body) {
  const response = await fetch(url, body && { method: "POST", body });
  return response.ok ? response.json() : response.status;
}

export const programs = {
  async Requests() {
    const [client, cart, start] = [new Client(), { key: "basket" }, { workflow: basket }];
    const addTea = () => client.request(cart, "add", "tea", { start, idempotencyKey: "t" });
    const replies = [await addTea(), await addTea()];
    const first = (await client.instance(cart)).id;
    await client.pause(first);
    const late = await caught(client.request(first, "add", "jam", { timeoutMs: 50 }), TimeoutError);
    await client.resume(first);
    const errors = [];
    for (const item of ["dodo", "quit"]) errors.push(await caught(client.request(cart, "add", item), RequestError));
    const again = await client.request(cart, "add", "oil", { start });
    return [
      replies,
      late instanceof TimeoutError,
      [errors[0].message, errors[0].details, errors[1].type],
      errors.map((error) => [error.reason, error.instance === first]),
      await client.wait(first),
      again,
    ];
  },

  async Streams() {
    const client = new Client();
    const id = await client.start(talk);
    await client.wait(id); // A reader that is earlier may also get the replaced attempt.
    const read = (after) => collect(client.stream(id, "words", { after }));
    return [(await read()).map(fields), (await read(4)).map(({ position }) => position)];
  },

  async Links() {
    const client = new Client();
    const id = await client.start(pay);
    const reading = await client.link(id, { ttlMs: 600_000 });
    await fetchJson(await until(async () => (await client.published(id)).link), "42");
    const paid = [await client.wait(id), (await fetchJson(reading)).state];
    await client.revokeLinks({ link: reading });
    const started = await fetchJson(await client.startLink(hook), "ping");
    return [paid, await fetchJson(reading), await client.wait(started.id)];
  },

  async Many() {
    const [client, labels, old] = [new Client(), { batch: "7" }, []];
    await client.setQueue("printers/*", 3);
    const queues = await client.queues();
    while (old.length < 3) old.push(await client.start(fragile, {}, { labels, queue: "printers/a" }));
    await until(
      async () => (await client.count({ labels: { ...labels, stage: "begun" }, waiting: "signal:go" })) === 3,
    );
    const { done } = await client.bulk("signal", { labels }, { signal: { name: "go", value: old } });
    await until(async () => (await collect(client.list({ workflow: "Fragile", error: "on fire" }))).length === 3);
    const resumed = await client.fork(old[0], { fromRef: 2, force: true });
    let pages = 0;
    const { forks } = await client.bulk("fork", { labels, error: "on fire" }, { force: true, progress: () => pages++ });
    await client.setQueue("printers/*", null);
    return [
      queues,
      await client.queues(),
      String(done) === String(old),
      (await client.wait(resumed)) === old[0],
      String(Object.keys(forks)) === String(old.slice(1)),
      pages > 0,
      await Promise.all(Object.values(forks).map(async (id) => (await client.wait(id)) === id)),
      (await caught(client.run(basket, {}, { deadlineMs: 50 }), WorkflowError)).message.endsWith("deadline exceeded"),
    ];
  },

  async Schedules() {
    const client = new Client();
    const job = await client.schedule("leap-ann", "0 4 29 2 *", leap, { note: "ann" }, { timezone: "Europe/Vienna" });
    const names = (await collect(client.jobs.list({ type: "periodic" }))).map(({ name }) => name).sort();
    await client.unschedule("leap-ann");
    await client.jobs.run('job Nap { type = service  exec = ["sleep", "60"] }');
    const { message } = await caught(client.unschedule("Nap"), Error);
    await client.jobs.stop("Nap");
    return [names, (await client.jobs.wait(job)).state, message.startsWith("Nap is not a schedule")];
  },

  async Middleware() {
    const seen = [];
    const recorder = {
      workflow(ctx, proceed) {
        if (!ctx.replaying) seen.push([ctx.workflow, ctx.traceparent === TRACEPARENT]);
        return proceed();
      },
      step(call, proceed) {
        seen.push([call.process, call.traceparent === TRACEPARENT]);
        return proceed();
      },
      client(call, proceed) {
        seen.push([call.operation, call.name]);
        call.headers.traceparent = TRACEPARENT;
        return proceed();
      },
    };
    const forgetful = new Worker({ cache: 0, middleware: [recorder] });
    const echo = forgetful.workflow("Echo", async (ctx) => {
      const request = await ctx.request("say");
      await ctx.run("think", () => {});
      request.reply(request.traceparent === TRACEPARENT);
    });
    const node = await startNode();
    try {
      await node.serve(forgetful);
      const client = new Client({ dataDir: node.dataDir, middleware: [recorder] });
      return [await client.request({ key: "echo" }, "say", null, { start: { workflow: echo } }), seen];
    } finally {
      await node.stop();
    }
  },

  async ApplicationKit() {
    const test = new TestCluster(worker, { steps: { check: () => "checked" } });
    const [cart, speaker, labelled, payment] = [basket, talk, fragile, pay].map((each) => test.start(each));
    const replies = [await cart.request("add", "tea")];
    for (const item of ["dodo", "quit"]) replies.push((await caught(cart.request("add", item), RequestError)).reason);
    await speaker.result();
    return [
      replies,
      speaker.stream("words").map(fields),
      labelled.labels,
      Object.keys(payment.published),
      await test.run(concierge, { key: "kit" }),
      await test.run(impatient),
    ];
  },
};
