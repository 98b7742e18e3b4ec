// Every public function warns of a surplus argument, and refuses an unknown option. The table of cases is
// the package's own type declarations, so a new function fails here until it has a row in signatures.ts.
import assert from "node:assert/strict";
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { startFunction } from "./helpers.js";

const require = createRequire(import.meta.url);
const ts = createRequire(`${realpathSync("node_modules/zod")}/`)("typescript");
const { SIGNATURES } = require("./node_modules/clusterd/dist/signatures.js");
const modules = Object.keys(require("./node_modules/clusterd/package.json").exports).map(
  (at) => `clusterd${at.slice(1)}`,
);
const sdk = Object.assign({}, ...modules.map((name) => require(name)));

const OWNERS = { Context: "ctx", TestCluster: "cluster", TestInstance: "instance", TestNode: "node" };
// The program implements these types, or they have only callbacks.
const FOREIGN = /Options$|^(Codec|Connection|Converter|Middleware|Pool|Queryable|Schema|Step|Workflow)$/;
const INTERNAL = ["worker.useClient"];
// An object of options is the last parameter, and has one of these names.
const OPTIONS = /^(options|settings|filter|which|__\d)$/;

/** Returns `{owner, name, count, options}` for each function, constructor and method that the package declares. */
function declaredFunctions() {
  const files = modules.map((name) => require.resolve(name).replace(/js$/, "d.ts"));
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, lib: ["lib.es5.d.ts"], types: [] });
  const checker = program.getTypeChecker();
  const isOwn = (node) => node?.getSourceFile().fileName.includes("/clusterd/dist/");
  const found = [];
  const add = (owner, name, signatures) => {
    if (signatures.length === 0 || INTERNAL.includes(`${owner}.${name}`)) return;
    const { parameters } = signatures.at(-1);
    const last = parameters.at(-1);
    const count = last?.valueDeclaration.dotDotDotToken ? Infinity : parameters.length;
    const type = OPTIONS.test(last?.name) && checker.getTypeOfSymbol(last).getNonNullableType();
    const options = type && type.getProperties().flatMap(({ name }) => (name.startsWith("__@") ? [] : name));
    found.push({ owner, name, count, options });
  };
  for (const file of files) {
    for (const alias of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
      const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias;
      if (alias.name in sdk) {
        add("", alias.name, checker.getTypeOfSymbol(symbol).getCallSignatures());
        add("new", alias.name, checker.getTypeOfSymbol(symbol).getConstructSignatures());
      }
      if (FOREIGN.test(alias.name) || !(symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface))) continue;
      for (const member of checker.getDeclaredTypeOfSymbol(symbol).getProperties())
        if (isOwn(member.valueDeclaration) && ts.isIdentifier(member.valueDeclaration.name))
          add(
            OWNERS[alias.name] ?? alias.name.toLowerCase(),
            member.name,
            checker.getTypeOfSymbol(member).getCallSignatures(),
          );
    }
  }
  return [...new Map(found.map((one) => [`${one.owner}.${one.name}`, one])).values()];
}

const functions = declaredFunctions();

function capture(t) {
  const { mock } = t.mock.method(console, "error", () => {});
  return () => mock.calls.map((call) => call.arguments[0]);
}

test("each row has the parameters and the options that the types declare", () => {
  assert.ok(functions.length > 150);
  for (const { owner, name, count, options } of functions) {
    if (count === Infinity || `${owner}.${name}` === "node.stop") continue;
    const row = SIGNATURES[owner]?.[name] ?? (sdk[name]?.prototype instanceof sdk.ClusterdError ? 2 : undefined);
    const [listedCount, ...listed] = [row].flat();
    assert.equal(listedCount, count, `the row of ${owner}.${name}`);
    if (listed.length === 0) continue;
    const missing = options.filter((option) => !listed.includes(option));
    assert.deepEqual(missing, [], `the options of ${owner}.${name}`);
  }
});

test("each function refuses surplus and unknown options", async (t) => {
  const node = await sdk.startNode();
  t.after(node.stop);
  const worker = new sdk.Worker();
  const cluster = new sdk.TestCluster(worker);
  const client = new sdk.Client({ urls: "127.0.0.1:1", token: "none", retryForMs: 0 });
  client.transport.retry = client.transport.request = client.transport.write = () => Promise.reject(new Error("sent"));
  const objects = { client, jobs: client.jobs, store: client.store, worker, cluster, node };
  objects.encryption = new sdk.Encryption(Buffer.alloc(32));
  objects.database = new sdk.Database({});
  objects.outbox = new sdk.Outbox({ query() {} });
  const work = () => {};
  // Arguments that are valid enough to reach the options. Any other is "A".
  const given = {
    ".startNode": [{ program: "/nonexistent" }],
    "new.TestCluster": [worker],
    "new.Outbox": [{ query() {} }],
    "new.ApiError": [400, {}],
    "new.RequestError": ["A", {}],
    "client.bulk": ["retry", {}],
    "client.startMany": ["A", []],
    "store.put": ["A", {}],
    "ctx.run": ["A", work],
    "ctx.start": ["A", {}],
    "database.relay": [client, { signal: AbortSignal.abort() }],
  };
  const silent = [];
  const attempt = ({ owner, name, count, options }) => {
    if (count === Infinity) return;
    const args = Array.from({ length: count }, (_, at) => given[`${owner}.${name}`]?.[at] ?? "A");
    const call = async (args) => {
      // A prototype has no state, so its method ends at once.
      const object = objects[owner];
      const target = options || Object.hasOwn(object ?? {}, name) ? object : undefined;
      const result = owner === "new" ? new sdk[name](...args) : (object ?? sdk)[name].apply(target, args);
      await (result?.next?.() ?? result);
    };
    const judge = (text) => (error) => String(error).includes(text) || silent.push(`${owner}.${name} ${text}`);
    const refuses = (text, args) => call(args).then(judge(text), judge(text));
    const withOptions = (more) => args.with(-1, { ...given[`${owner}.${name}`]?.[count - 1], ...more });
    const surplus = Object.assign(options ? withOptions() : [...args], { 10: { retries: 1 } });
    if (typeof surplus[count - 1] === "string" && SIGNATURES[owner]?.[name]?.length) surplus[count - 1] = {};
    return Promise.all([
      refuses("has no argument 11;", surplus),
      options && refuses("has no option unknown", withOptions({ unknown: 1 })),
    ]);
  };
  const tried = new Set();
  const tryAll = (more) => {
    Object.assign(objects, more);
    const some = functions.filter(({ owner }) => owner in more && tried.add(owner));
    return Promise.all(some.map(attempt));
  };
  const instance = startFunction(
    async (ctx) => {
      const request = await ctx.request("go");
      await ctx.run("step", (call) => tryAll({ call, stream: call.stream("s") }));
      const [operation, child] = [ctx.sleep(1), ctx.start("Main")];
      for (const one of [operation, child]) one.catch(() => {});
      await tryAll({ request, operation, child, ctx });
    },
    { replay: false },
  );
  instance.signal("go");
  await instance.cluster.advance();
  await tryAll({ "": undefined, new: undefined, instance });
  await tryAll(Object.fromEntries(Object.entries(objects).filter(([owner]) => !tried.has(owner))));
  assert.deepEqual(silent, []);
  assert.deepEqual(tried, new Set(functions.map(({ owner }) => owner)));
});

test("options for a call fail the function, and another surplus argument warns once", async (t) => {
  const printed = capture(t);
  const worker = new sdk.Worker();
  const double = worker.step("Double", ({ n }) => 2 * n);
  const main = (ctx, { surplus }) => Promise.all([1, 2].map((n) => ctx.call(double, { n }, surplus)));
  const [cluster, workflow] = [new sdk.TestCluster(worker), worker.workflow("Main", main)];
  assert.deepEqual(await cluster.run(workflow, { surplus: 5 }), [2, 4]);
  await assert.rejects(
    cluster.run(workflow, { surplus: { retries: 5 } }),
    /ctx.call\(\) has no argument 3; it takes 2/,
  );
  assert.throws(() => cluster.away(1, 1000), /needs an object of options as argument 2/);
  assert.deepEqual(printed(), ["warning: ctx.call() has no argument 3; it takes 2"]);
});

test("a callback of an array, an undefined argument and a subclass of an error cause no warning", async (t) => {
  const printed = capture(t);
  const main = async (ctx) => (["a", "b"].forEach(ctx.stream("s").write), ctx.sleep(1, undefined));
  await startFunction(main).result();
  new (class extends sdk.NonRetryableError {})("declined", { card: 1 });
  assert.deepEqual(printed(), []);
});
