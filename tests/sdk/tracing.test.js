// Traces workflows with the real OpenTelemetry SDK, while the worker is killed.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { Client, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { tracing } from "clusterd/tracing";
import { spawnWorker, until } from "./helpers.js";

const describeSpan = (span) => ({
  name: span.name,
  ...span.spanContext(),
  parent: span.parentSpanContext?.spanId,
  error: span.status.message,
  events: span.events.map(({ attributes }) => attributes),
  links: span.links.map(({ context }) => context.spanId),
  ms: span.duration[0] * 1e3 + span.duration[1] / 1e6,
});

// The worker appends each span to a file, so that a kill loses none that has ended.
const program = (file) => `
  import { appendFileSync } from "node:fs";
  import { context, trace } from "@opentelemetry/api";
  import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
  import { ParentBasedSampler, SimpleSpanProcessor, TraceIdRatioBasedSampler, TracerProvider } from "@opentelemetry/sdk-trace";
  import { NonRetryableError } from "clusterd";
  const exporter = {
    export(spans, done) {
      for (const span of spans) appendFileSync(${JSON.stringify(file)}, JSON.stringify((${describeSpan})(span)) + "\\n");
      done({ code: 0 });
    },
  };
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  const sampler = new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(Number(process.env.RATIO ?? 1)) });
  trace.setGlobalTracerProvider(new TracerProvider({ sampler, spanProcessors: [new SimpleSpanProcessor({ exporter })] }));

  worker.step("Charge", async () => (await sleep(1), trace.getTracer("shop").startSpan("query").end()));
  worker.workflow("Ship", async (ctx) => {
    await ctx.run("pack", () => {});
    ctx.publish("ready", true);
    await ctx.signal("go");
    await ctx.run("send", () => Promise.reject(new NonRetryableError("no address")));
  });
  worker.workflow("Order", async (ctx) => {
    const request = await ctx.request("place");
    await ctx.run("reserve", () => {});
    const child = ctx.start("Ship");
    request.reply(await child.id());
    await child.catch(() => {});
    await ctx.call("Charge");
  });
  worker.task("Mail", () => {});
  worker.workflow("Alone", (ctx) => ctx.run("only", () => {}));
  worker.workflow("Counter", async (ctx) => {
    for (const count of [1, 2, 3]) {
      const request = await ctx.request("add");
      trace.getTracer("shop").startSpan("own " + count).end();
      request.reply(count);
    }
  });
  worker.workflow("Careless", async (ctx) => {
    const link = await ctx.link("paid");
    await ctx.run("parse", () => Promise.reject(new NonRetryableError("cannot parse " + link)));
  });`;

/** Starts a node. `read` returns the spans of its workers, and `exporter` has those of `client`. */
async function setUp(t) {
  const node = await startNode();
  t.after(node.stop);
  const file = join(node.dataDir, "..", "spans");
  const read = () => (existsSync(file) ? readFileSync(file, "utf8").trim().split("\n").map(JSON.parse) : []);
  const code = `import { tracing } from "clusterd/tracing"; ${program(file)}`;
  const startWorker = (cache = 1000, environment = {}) =>
    spawnWorker(t, node, code, `{ middleware: [tracing()], cache: ${cache} }`, environment);
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  const client = new Client({ dataDir: node.dataDir, middleware: [tracing(provider)] });
  const named = (prefix) => read().filter(({ name }) => name.startsWith(prefix));
  return { node, read, named, startWorker, exporter, client };
}

test("a request, its workflow, a child and their steps form one trace, without repeats after a kill", async (t) => {
  const { node, read, startWorker, exporter, client } = await setUp(t);
  const first = startWorker();
  await first.connected;
  const child = await client.request({ key: "order" }, "place", null, { start: { workflow: "Order" } });
  await until(async () => (await client.published(child)).ready);
  first.kill("SIGKILL");
  await first.exited;
  await startWorker().connected;
  await node.client.signal(child, "go");
  await until(() => read().some(({ name }) => name === "workflow Order"));

  const tree = (spans) =>
    spans
      .map(({ name, parent }) => `${name} < ${spans.find(({ spanId }) => spanId === parent)?.name ?? parent}`)
      .sort();
  const spans = [...exporter.getFinishedSpans().map(describeSpan), ...read()];
  assert.deepEqual(tree(spans), [
    "query < step Charge",
    "request place < undefined",
    "step Charge < workflow Order",
    "step pack < workflow Ship",
    "step reserve < workflow Order",
    "step send < workflow Ship",
    "workflow Order < request place",
    "workflow Ship < workflow Order",
  ]);
  assert.equal(new Set(spans.map(({ traceId }) => traceId)).size, 1);
  const failed = spans.filter(({ error }) => error?.includes("no address")).map(({ name }) => name);
  assert.deepEqual(failed, ["step send", "workflow Ship"]);
  const msOf = (name) => spans.find((span) => span.name === name).ms;
  assert.ok(msOf("workflow Order") > msOf("workflow Ship") && msOf("workflow Ship") > 10, "the spans cover the kill");

  // An instance that was started without a trace begins one.
  await node.client.run("Alone");
  await until(() => read().length === spans.length + 1);
  const alone = read().slice(-2);
  assert.deepEqual(tree(alone), ["step only < workflow Alone", "workflow Alone < undefined"]);
  assert.equal(new Set([...alone, ...spans].map(({ traceId }) => traceId)).size, 2);

  // A retry ends the instance a second time, with a span of its own.
  await node.client.retry(child);
  await until(() => read().length === spans.length + 3);
  const [before, after] = read().filter(({ name }) => name === "workflow Ship");
  assert.deepEqual([after.parent, after.spanId === before.spanId], [before.spanId, false]);
});

test("later requests lead to the instance, and replays repeat no span of the function", async (t) => {
  const { named, startWorker, exporter, client } = await setUp(t);
  await startWorker(0).connected;
  for (let i = 0; i < 3; i++) await client.request({ key: "counter" }, "add", null, { start: { workflow: "Counter" } });
  await until(() => named("workflow").length > 0);
  const [{ spanId: instance }] = named("workflow");
  assert.deepEqual(
    named("own").map(({ name, parent }) => [name, parent]),
    [1, 2, 3].map((count) => [`own ${count}`, instance]),
  );
  const [, ...later] = exporter.getFinishedSpans().map(describeSpan);
  assert.deepEqual(
    named("receive add").map(({ parent, links }) => [parent, links]),
    later.map(({ spanId }) => [spanId, [instance]]),
  );
});

test("the sampler keeps or drops an instance with its steps", async (t) => {
  const { node, named, startWorker } = await setUp(t);
  await startWorker(1000, { RATIO: "0.5" }).connected;
  for (let i = 0; i < 30; i++) await node.client.run("Alone");
  const traces = (prefix) => named(prefix).map(({ traceId }) => traceId);
  assert.ok(traces("step").length > 0 && traces("step").length < 30);
  await until(() => traces("workflow").length >= traces("step").length);
  assert.deepEqual(traces("workflow").sort(), traces("step").sort());
});

test("a span has no usable link", async (t) => {
  const { node, read, named, startWorker } = await setUp(t);
  await startWorker().connected;
  await node.client.start("Careless");
  await until(() => named("workflow").length > 0);
  const signatures = [...JSON.stringify(read()).matchAll(/cdl_[0-9a-f]{48}([0-9a-f*]+)/g)].map((match) => match[1]);
  assert.match(signatures.join(""), /^\*+$/);
});

test("without the private members of a tracer, spans are still reported, with a warning", async (t) => {
  const exporter = new InMemorySpanExporter();
  const tracer = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }).getTracer("clusterd");
  const provider = { getTracer: () => ({ startSpan: (...span) => tracer.startSpan(...span) }) };
  const worker = new Worker({ middleware: [tracing(provider)] });
  worker.workflow("Plain", (ctx) => ctx.run("count", () => 1));
  const { mock } = t.mock.method(console, "error", () => {});
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  assert.equal(await node.client.run("Plain"), 1);
  await until(() => exporter.getFinishedSpans().length === 2);
  assert.match(mock.calls.map((call) => call.arguments).join(), /gives a workflow's span another id/);
});

test("the span of a plain task is below its caller's, or has no parent", async (t) => {
  const { node, named, startWorker, exporter, client } = await setUp(t);
  await startWorker().connected;
  await node.client.wait(await client.start("Mail"));
  await node.client.run("Mail");
  await until(() => named("step Mail").length === 2);
  const parents = named("step Mail").map(({ parent }) => parent);
  assert.deepEqual(parents, [exporter.getFinishedSpans()[0].spanContext().spanId, undefined]);
});
