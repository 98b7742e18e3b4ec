// Tests of workflow functions against a real node. The workers run in this process, unless a test has to lose them.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { after, before, describe, mock, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, NonRetryableError, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { addGenerated, seeded, SIGNALS } from "./generated.js";
import { collect, serving, SLOWNESS, until } from "./helpers.js";

let node, client, printed;

/** A worker with these workflows, which have been declared. */
async function workerOf(workflows, options) {
  const worker = new Worker({ client, ...options });
  for (const [name, body] of Object.entries(workflows)) worker.workflow(name, body);
  await worker.declare();
  return worker;
}

const isReady = (id) => until(async () => (await client.published(id)).ready);
const reasonOf = (id) =>
  until(async () => (await client.waiting(id)).find(({ ref, reason }) => ref === 0 && /mismatch|lost/.test(reason)));
const logOf = async (id) => (await collect(client.logs(id))).map((record) => record.text).join("");
const wasPrinted = (pattern) => printed.mock.calls.some((call) => pattern.test(call.arguments.join(" ")));

function semantics(cache) {
  test("generated functions lose no signal and repeat no step", async () => {
    const [worker, ran] = [new Worker({ client, cache }), []];
    addGenerated(worker, (call) => ran.push(`${call.instance}/${call.ref}`));
    await worker.declare();
    const run = async (seed) => {
      const pick = seeded(`schedule ${seed}`);
      const id = await client.start("Generated", { seed });
      const cancelAt = pick(2 * SIGNALS);
      for (let number = 0; number < SIGNALS; number++) {
        await sleep(pick(30));
        if (number === cancelAt) {
          await until(async () => (await collect(client.calls(id))).length > 0); // Or else it would end at once.
          await client.cancel(id);
        }
        await client.signal(id, "number", number);
      }
      assert.deepEqual((await client.wait(id)).received, [0, 1, 2, 3], `seed ${seed}`);
    };
    const seeds = Array.from({ length: Number(process.env.NODE_SEEDS ?? 20) }, (_, index) => cache + index);
    await serving(worker, () => Promise.all(seeds.map(run)));
    assert.equal(new Set(ran).size, ran.length);
    assert.ok(!wasPrinted(/waits for other code/));
  });

  test("slow runs run once, beyond the worker's slots too, and do not hold up a signal", async () => {
    let [ran, release] = [0];
    const released = new Promise((resolve) => (release = resolve));
    const Slow = async (ctx) => {
      const runs = [1, 2, 3, 4, 5].map((n) => ctx.run("slow", () => (ran++, released.then(() => new Date(n)))));
      ctx.publish("ready", await ctx.signal("go"));
      return (await Promise.all(runs)).map((date) => date.getTime());
    };
    await serving(await workerOf({ Slow }, { cache, concurrency: 2 }), async () => {
      const id = await client.start("Slow");
      await until(() => ran === 2);
      await client.signal(id, "go", true);
      await isReady(id).finally(release);
      assert.deepEqual([await client.wait(id), ran], [[1, 2, 3, 4, 5], 5]);
    });
  });

  test("a running step delivers its result before the cancellation", async () => {
    for (const ms of [0, 100]) {
      const Held = async (ctx) => {
        const hold = await ctx.run("reserve", (call) => client.cancel(call.instance).then(() => sleep(ms, "hold")));
        await ctx.sleep(3_600_000).finally(async () => ctx.publish("released", await ctx.run("release", () => hold)));
      };
      await serving(await workerOf({ Held }, { cache }), async () => {
        const id = await client.start("Held");
        await assert.rejects(client.wait(id), { state: "cancelled" });
        assert.deepEqual(await client.published(id), { released: "hold" });
      });
    }
  });

  test("children, restarts and changes", async () => {
    const Echo = (ctx) => ctx.signal("say", { key: "k" });
    const Parent = async (ctx, { heard = [] }) => {
      if (heard.length === 2) return heard;
      const [child, stopped] = [ctx.start("Echo"), ctx.start("Echo")];
      await child.signal("say", ctx.changed("always") && (await child.id()), { key: "k" });
      stopped.cancel();
      await assert.rejects(stopped, { reason: "cancelled" });
      await assert.rejects(ctx.call("Missing"), { reason: "not_found" });
      return ctx.restart({ heard: [...heard, await child] });
    };
    await serving(await workerOf({ Echo, Parent }, { cache }), async () => {
      const id = await client.start("Parent");
      assert.deepEqual(await client.wait(id), [id + 1, id + 3]);
      assert.equal((await collect(client.list({ parent: id }))).length, 4);
    });
  });

  test("more commands, and more bytes, than one answer holds", async () => {
    const Wide = async (ctx) => {
      const timers = Array.from({ length: 2100 }, () => ctx.sleep(3_600_000));
      const parts = await Promise.all([1, 2, 3, 4, 5, 6].map((n) => ctx.run("large", () => String(n).repeat(900_000))));
      return [timers.length, ...parts.map((part) => part[0] + part.length)].join();
    };
    await serving(await workerOf({ Wide }, { cache }), async () => {
      assert.equal(await client.run("Wide"), "2100,1900000,2900000,3900000,4900000,5900000,6900000");
    });
  });

  test("logs and stacks with their causes reach the cluster, once", async () => {
    const Noisy = async (ctx) => {
      ctx.log("the function says", { n: 1 });
      await ctx.run("quick", (call) => call.log("the quick run says %d", 2));
      await ctx.run("slow", (call) => (call.log("the slow run says 3"), sleep(60)));
      await ctx.call("Broken");
    };
    const worker = await workerOf({ Noisy }, { cache });
    const broken = (_, call) => {
      call.log("the step says 4");
      throw new RangeError("outer", { cause: new Error("inner") });
    };
    worker.step("Broken", broken, { retries: 0 });
    await serving(worker, async () => {
      const id = await client.start("Noisy");
      await assert.rejects(client.wait(id), /StepError: Broken failed: RangeError: outer/);
      await until(async () =>
        /RangeError: outer\n +at broken .*code\.test\.js.*\[cause\]: Error: inner/s.test(await logOf(id)),
      );
      const lines = (await logOf(id)).split("\n").filter((line) => line.includes(" says "));
      assert.deepEqual(lines.sort(), [
        "the function says { n: 1 }",
        "the quick run says 2",
        "the slow run says 3",
        "the step says 4",
      ]);
    });
  });
}

/** Starts an instance with the code `Old`, and leaves it waiting for the signal "go" without a worker. */
async function startWithOldCode(name, ran) {
  const old = async (ctx) => {
    const first = await ctx.run("first", () => (ran.push("first"), "1"));
    ctx.publish("ready", true);
    return first + (await ctx.signal("go")) + (await ctx.run("last", () => (ran.push("last"), "3")));
  };
  const id = await serving(await workerOf({ [name]: old }), async () => {
    const id = await client.start(name);
    await isReady(id);
    return id;
  });
  return { id, old };
}

function deployments() {
  test("a compatible change applies to running instances", async () => {
    const ran = [];
    const { id } = await startWithOldCode("Compatible", ran);
    const Compatible = async (ctx) =>
      (await ctx.run("first", assert.fail)) + (await ctx.signal("go")) + (await ctx.run("new", () => "new"));
    const worker = await workerOf({ Compatible });
    assert.deepEqual(await worker.check(), []);
    await client.signal(id, "go", "2");
    assert.equal(await serving(worker, () => client.wait(id)), "12new");
    assert.deepEqual(ran, ["first"]);
  });

  test("ctx.changed keeps old instances on the old path, and can be removed later", async () => {
    const { id } = await startWithOldCode("Guarded", []);
    const code = (isNew) => async (ctx) => {
      const extra = isNew(ctx) ? await ctx.run("extra", () => "0") : "";
      const first = await ctx.run("first", () => "1");
      ctx.publish("ready", true);
      return extra + first + (await ctx.signal("go"));
    };
    const guarded = await workerOf({ Guarded: code((ctx) => ctx.changed("extra")) }, { cache: 0 });
    assert.deepEqual(await guarded.check(), []);
    const younger = await serving(guarded, async () => {
      const younger = await client.start("Guarded");
      await client.signal(id, "go", "2");
      assert.equal(await client.wait(id), "12");
      await isReady(younger);
      return younger;
    });
    const cleaned = await workerOf({ Guarded: code(() => true) });
    assert.deepEqual(await cleaned.check(), []);
    await client.signal(younger, "go", "2");
    assert.equal(await serving(cleaned, () => client.wait(younger)), "012");
  });

  test("an incompatible change is reported, loses nothing, and is undone by a rollback", async () => {
    const ran = [];
    const { id, old } = await startWithOldCode("Broken2", ran);
    const worker = await workerOf({ Broken2: (ctx) => ctx.run("other", () => ran.push("other")) });
    const message =
      /operation 1 .* is run "first" in the journal, but the code issues run "other" at .*code\.test\.js:\d+/;
    const [found, ...others] = await worker.check();
    assert.deepEqual([found.instance, found.workflow, others], [id, "Broken2", []]);
    assert.match(found.message, message);
    for (const shorter of [async () => "done", async () => assert.fail("a bug"), () => sleep(1)])
      assert.equal((await (await workerOf({ Broken2: shorter })).check()).length, 1);
    await client.signal(id, "go", "2");
    assert.match((await serving(worker, () => reasonOf(id))).message, message);
    assert.equal((await client.instance(id)).state, "running");
    assert.equal(await serving(await workerOf({ Broken2: old }), () => client.wait(id)), "123");
    assert.deepEqual(ran, ["first", "last"]);
  });

  test("a retry repeats only the failed step, and is refused after compensation", async () => {
    let [ran, works] = [0, false];
    const charge = (ctx) => ctx.run("charge", () => works || Promise.reject(new NonRetryableError("down")));
    const Plain = async (ctx) => [await ctx.run("count", () => ++ran), await charge(ctx)];
    const undoing = (body) => (ctx) =>
      body(ctx).catch((error) => ctx.run("undo", () => {}).then(() => Promise.reject(error)));
    const Refused = undoing(async () => Promise.reject(new NonRetryableError("refused")));
    await serving(await workerOf({ Plain, Undone: undoing(charge), Refused }), async () => {
      const [plain, ...undone] = await Promise.all(
        ["Plain", "Undone", "Refused"].map((name) => client.run(name).catch((error) => error.instance)),
      );
      works = true;
      await client.retry(plain);
      assert.deepEqual(await client.wait(plain), [1, true]);
      for (const id of undone) await assert.rejects(client.retry(id), { status: 409 });
    });
  });

  test("a function calls a process with resources", async () => {
    await client.register('process Share() -> Number { exec = ["printenv", "CLUSTERD_MEMORY_MB"]  memory = 48M }');
    const worker = await workerOf({ Shares: (ctx) => ctx.call("Share") });
    assert.equal(await serving(worker, () => client.run("Shares")), 48);
  });

  test("an old worker gets no call with a new signature", async () => {
    await client.register('process Mail(user: Text) -> Text  workflow Welcome() -> Text { Mail("ann") }');
    await serving(new Worker({ client }).process("Mail", () => "old").process("Mial", assert.fail), async () => {
      assert.equal(await client.run("Welcome"), "old");
      await until(() => wasPrinted(/warning: .*Mial/));
      await client.register(
        'process Mail(user: Text, lang: Text) -> Text  workflow Welcome() -> Text { Mail("ann", "en") }',
      );
      const id = await client.start("Welcome");
      await until(() => wasPrinted(/warning: .*Mail/));
      const worker = new Worker({ client }).process("Mail", () => "new", { parameters: ["user", "lang?"] });
      assert.equal(await serving(worker, () => client.wait(id)), "new");
    });
  });

  test("a worker with the role work serves, and replays, what another token has declared", async () => {
    const body = JSON.stringify({ name: "worker", role: "work" });
    const { token } = await client.transport.write({ method: "POST", path: "/v1/tokens", body });
    const Limited = async (ctx) => (await ctx.sleep(1), ctx.run("one", () => 1));
    await workerOf({ Limited });
    const worker = new Worker({ client: new Client({ dataDir: node.dataDir, token }), cache: 0 });
    worker.workflow("Limited", Limited);
    assert.equal(await serving(worker, () => client.run("Limited")), 1);
  });

  test("a name of a .flow file, and a name in lower case, are refused", async () => {
    await client.register("workflow Taken() -> Number { 1 }");
    for (const name of ["Taken", "lower"]) {
      const worker = new Worker({ client });
      worker.workflow(name, async () => 2);
      await assert.rejects(worker.serve(), { status: 400, message: new RegExp(name) });
    }
  });

  test("a worker waits for a node before it declares, and can be stopped meanwhile", async () => {
    const closing = createServer((socket) => socket.destroy());
    await once(closing.listen(0, "127.0.0.1").unref(), "listening");
    const urls = `127.0.0.1:${closing.address().port}`;
    const worker = new Worker({ client: new Client({ urls, token: "none", retryForMs: 10 }) });
    worker.step("Patient", () => 1);
    await serving(worker, () => until(() => wasPrinted(/declaring failed, retrying/)));
  });

  test("a stopping worker finishes the run that it has started", async () => {
    let ran = 0;
    const Stopping = (ctx) => ctx.run("slow", () => (ran++, worker.stop(), sleep(200, "done")));
    const worker = await workerOf({ Stopping });
    const id = await client.start("Stopping");
    await worker.serve();
    assert.deepEqual([await serving(await workerOf({ Stopping }), () => client.wait(id)), ran], ["done", 1]);
  });
}

function badInput() {
  test("a faulty function fails only its own instance", async () => {
    const faults = {
      Timer: [() => sleep(1), /not durable/],
      Unencodable: [async () => new WeakMap(), /result is an instance of WeakMap/],
      HugeResult: [async () => "x".repeat(65 << 20), /the limit is 64 MiB/],
      HugeStep: [(ctx) => ctx.run("huge", () => "x".repeat(65 << 20)), /the limit is 64 MiB/],
      Retries: [(ctx) => ctx.run("endless", () => 1, { retries: 1e9 }), /retries must be a whole number from 0/],
      Priority: [(ctx) => ctx.start("Good", {}, { priority: 5000 }), /priority must be a whole number from -1000/],
      NumericKey: [(ctx) => ctx.start("Good", {}, { key: 17 }), /key must be a string, but is 17/],
      Thrower: [async () => Promise.reject({ text: "\0\ud800" }), /text:/],
      Endless: [
        async (ctx) => {
          for (;;) ctx.publish("n", 1);
        },
        /commands without waiting/,
      ],
    };
    const bodies = Object.fromEntries(Object.entries(faults).map(([name, [body]]) => [name, body]));
    await serving(await workerOf({ ...bodies, Good: (ctx) => ctx.signal("go") }), async () => {
      const good = await client.start("Good");
      for (const [name, [, message]] of Object.entries(faults))
        await assert.rejects(client.run(name), { state: "failed", message });
      await client.signal(good, "go", "fine");
      assert.equal(await client.wait(good), "fine");
    });
  });

  test("a function that exceeds the journal's limit fails", async () => {
    const Long = async (ctx) => {
      for (let n = 0; n <= 100_000; n++) ctx.changed(`change ${n}`);
    };
    await serving(await workerOf({ Long }), () =>
      assert.rejects(client.run("Long"), { state: "failed", message: /100,?000/ }),
    );
  });

  test("a run that crashes its worker uses up its retries", async () => {
    const program = `
      import { Worker } from "clusterd";
      const worker = new Worker();
      worker.workflow("Crashing", (ctx) => ctx.run("crash", () => process.exit(9), { retries: 1, backoffMs: 1 }));
      await worker.run();`;
    const survivor = await workerOf({ Crashing: (ctx) => ctx.run("crash", () => "ran again", { retries: 1 }) });
    const id = await client.start("Crashing");
    const env = { ...process.env, CLUSTERD_DATA_DIR: node.dataDir };
    // The first crash comes before the run is recorded.
    for (let n = 0; n < 3; n++) {
      const crashing = spawn(process.execPath, ["--input-type=module", "-e", program], { env, stdio: "ignore" });
      assert.equal((await once(crashing, "exit"))[0], 9);
    }
    await serving(survivor, () => assert.rejects(client.wait(id), /crash failed: .*lost/));
  });
}

describe("workflow functions", { timeout: 250000 * SLOWNESS }, () => {
  before(async () => {
    printed = mock.method(console, "error", () => {});
    node = await startNode();
    client = new Client({ dataDir: node.dataDir, retryForMs: 30000 * SLOWNESS });
  });
  after(() => (client.close(), node.stop()));
  describe("with a cache", () => semantics(1000));
  describe("without a cache", () => semantics(0));
  describe("deployments", deployments);
  describe("bad input", badInput);
});
