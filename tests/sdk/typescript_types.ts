// Compiled, never run. tsc fails if it accepts a line after @ts-expect-error, or refuses any other.
import {
  Client,
  eventType,
  registerConverter,
  signalType,
  Worker,
  type Call,
  type Context,
  type DirectoryValue,
  type FailedInstance,
  type FileValue,
} from "clusterd";
import { TestCluster } from "clusterd/testing";
import { z } from "zod";

const [worker, client] = [new Worker(), new Client()];
const charge = worker.step("Charge", async ({ cents }: { cents: number }) => ({ id: `r${cents}`, at: new Date() }));
const ping = worker.workflow("Ping", async () => "pong");
const schema = z.object({ name: z.string(), times: z.number().default(1) });
const repeat = worker.workflow("Repeat", async (_, { name, times }) => name.repeat(times), { schema });
const shout = worker.step("Shout", ({ name }) => name.toUpperCase(), { schema, retries: 1 });

const checkout = worker.workflow("Checkout", async (ctx, { cents }: { cents: number }) => {
  const receipt: { id: string; at: Date } = await ctx.call(charge, { cents });
  const when: Date = await ctx.run("now", async () => new Date());
  const answer: boolean | string | void = await ctx.race([
    ctx.signal("ok", { schema: z.boolean() }),
    ctx.sleep(1),
    async () => "a",
  ]);
  const words: string[] = await Promise.all([
    ctx.start(ping),
    ctx.start(repeat, { name: "a" }),
    ctx.call(shout, { name: "b" }),
  ]);
  if (!answer) return ctx.restart({ cents: when.getTime() });
  return { receipt, words };
});

export async function callers(): Promise<string[]> {
  await client.start(ping);
  await client.signalWithStart(checkout, { cents: 1 }, { key: "k", signal: "ok" });
  const tested: string = await new TestCluster(worker).run(repeat, { name: "a" });
  return [...(await client.run(checkout, { cents: 1 }, { key: "k" })).words, await client.run<string>("Any"), tested];
}

export async function misuses(ctx: Context<{ cents: number }>): Promise<unknown[]> {
  // @ts-expect-error: an argument has the wrong type
  await ctx.call(charge, { cents: "1" });
  // @ts-expect-error: the arguments are missing
  await ctx.call(charge);
  // @ts-expect-error: an argument is misspelled
  await client.start(repeat, { name: "a", time: 2 });
  // @ts-expect-error: a workflow is not a step
  await ctx.call(checkout, { cents: 1 });
  // @ts-expect-error: a step is not a workflow
  await client.run(charge, { cents: 1 });
  // @ts-expect-error: a Date in a step's result stays one
  (await ctx.call(charge, { cents: 1 })).at.toUpperCase();
  // @ts-expect-error: the result is a string
  const wrong: number = await client.run(ping);
  // @ts-expect-error: the result of a run keeps its type
  const text: string = await ctx.run("one", () => 1);
  // @ts-expect-error: a run needs a function
  await ctx.run("one", Promise.resolve(1));
  // @ts-expect-error: a plain promise cannot be cancelled
  await ctx.race([Promise.resolve(1)]);
  // @ts-expect-error: the function does not fit the schema
  worker.step("Wrong", ({ name }: { name: number }) => name, { schema });
  // @ts-expect-error: a restart takes the workflow's arguments
  await ctx.restart({ dollars: 1 });
  return [wrong, text];
}

class Money {
  cents = 0;
  toJSON = () => String(this.cents);
}

declare module "clusterd" {
  interface Converted {
    Money: Money;
  }
}

export async function convertersAndArguments(ctx: Context): Promise<[Money, string]> {
  registerConverter(Money, {
    name: "Money",
    encode: ({ cents }) => cents,
    decode: (cents) => Object.assign(new Money(), { cents }),
  });
  const price = worker.step("Price", () => ({ total: new Money() }));
  const greet = async (name: string, times: number) => name.repeat(times);
  // @ts-expect-error: the arguments do not fit the function
  await ctx.run("greet", greet, { args: [1, "a"] });
  await ctx.run("inferred", (name) => name.toUpperCase(), { args: ["a"] });
  return [(await ctx.call(price)).total, await ctx.run("greet", greet, { args: ["a", 1], retries: 0 })];
}

worker.workflow("Typed", async (ctx) => {
  const request = await ctx.request<string, number>("add");
  request.reply(request.value.length);
  // @ts-expect-error: the reply is a number
  request.reply(request.value);
  const checked = await ctx.request("add", { schema: z.object({ n: z.number() }) });
  ctx.stream<number>("numbers").write(checked.value.n);
  // @ts-expect-error: the chunks are numbers
  ctx.stream<number>("numbers").write("one");
  // @ts-expect-error: a label is a string
  ctx.label("n", checked.value.n);
});

export async function tasks(ctx: Context): Promise<number> {
  const count = worker.task("Count", async ({ text }: { text: string }) => text.length, { retries: 1 });
  const ids: number[] = await client.startMany(count, [{ text: "a" }], { keys: ["a"], debounceMs: 1 });
  await client.startMany("Count", [{ text: "a" }]);
  // @ts-expect-error: the text is a string
  await client.startMany(count, [{ text: 1 }]);
  // @ts-expect-error: a step cannot be started
  await client.start(charge, { cents: 1 });
  return ids.length + (await client.run(count, { text: "a" })) + (await ctx.call(count, { text: "a" }));
}

export function outputs(call: Call, paths: string[]) {
  // @ts-expect-error The option is a Boolean.
  void call.outputFile("a", { keepMode: 1 });
  return Promise.all([...paths.map(call.outputFile), call.outputFile("a", { keepMode: true })]);
}

export async function declaredOutputs(call: Call): Promise<[FileValue, DirectoryValue, FileValue | string, number]> {
  const [file, directory] = [await call.outputFile("a"), await call.outputDirectory("b")];
  return [file, directory, file, typeof file === "string" ? file.length : file.size];
}

type Order = { id: string; at: Date };
const [paid, approve, done] = [eventType<Order>("order.paid"), signalType<boolean>("approve"), signalType("done")];

export async function handles(ctx: Context, order: Order): Promise<[Order, boolean[], string]> {
  const ship = worker.workflow("Ship", async (_, { value }: { value: Order }) => value.id, { on: [paid, "other"] });
  worker.task("Note", ({ key }: { key: string }) => key, { on: paid });
  worker.task("Alert", ({ args }: FailedInstance<{ cents: number }>) => args?.cents.toFixed());
  await Promise.all([client.emit(paid, order), client.signal(1, done), ctx.send(1, approve, true, { key: 1 })]);
  await client.signalWithStart(ship, { value: order }, { key: "a", signal: approve, value: true });
  // @ts-expect-error: the event has another value
  worker.workflow("Wrong", async (_, { value }: { value: number }) => value, { on: paid });
  // @ts-expect-error: the same holds for a task
  worker.task("Wrong", ({ value }: { value: number }) => value, { on: [paid] });
  // @ts-expect-error: a signal starts nothing
  worker.task("Wrong", () => 1, { on: approve });
  // @ts-expect-error: a member is missing
  await client.emit(paid, { id: "a" });
  // @ts-expect-error: the value is missing
  await ctx.emit(paid);
  // @ts-expect-error: the value is a Boolean
  await client.signal(1, approve, "yes");
  // @ts-expect-error: the same holds for a child
  await ctx.start(ping).signal(approve, "yes");
  // @ts-expect-error: and for a start
  await client.signalWithStart(ship, { value: order }, { key: "a", signal: approve, value: "yes" });
  // @ts-expect-error: an event is not a signal
  await ctx.signal(paid);
  // @ts-expect-error: an order has no such member
  void (await ctx.event(paid)).total;
  return [await ctx.event(paid), await ctx.signals(approve, { max: 2 }), await ctx.link(approve)];
}
