// Makes the calls of the TypeScript SDK. Rows name the methods and options of Python's client, which this translates.
import { request } from "node:http";
import { createRequire } from "node:module";
import { json } from "node:stream/consumers";
import { serve } from "./serve.mjs";

const { Client, Encryption } = createRequire(import.meta.url)("clusterd");
const client = new Client({ codec: process.env.BENCH_KEY && new Encryption(process.env.BENCH_KEY) });

const RENAMED = {
  run_jobs: "jobs.run",
  dispatch_job: "jobs.dispatch",
  job: "jobs.get",
  jobs: "jobs.list",
  wait_job: "jobs.wait",
  scale_job: "jobs.scale",
  stop_job: "jobs.stop",
  allocations: "jobs.allocations",
  task_logs: "jobs.output",
  store_put: "store.put",
  store_get: "store.get",
  store_delete: "store.delete",
};
const TAKE_A_CALLBACK = ["lock", "lease", "campaign"];

let kit;

const camel = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

async function sdk(method, values, { take = Infinity, ...options }) {
  const [name, part] = (RENAMED[method] ?? camel(method)).split(".").reverse();
  if (TAKE_A_CALLBACK.includes(name)) values.push(() => "held");
  const named = Object.entries(options).map(([option, value]) => [camel(option), value]);
  if (named.length > 0) values.push(Object.fromEntries(named));
  const result = await (part === "kit" ? kit : part ? client[part] : client)[name](...values);
  if (!result?.[Symbol.asyncIterator]) return result;
  const items = [];
  for await (const item of result) if (items.push(item) >= take) break;
  return items;
}

async function sqlite(statements, times) {
  const target = { host: "127.0.0.1", port: process.env.BENCH_SQLITE_PORT, method: "POST" };
  for (let i = 0; i < times; i++) {
    const response = await new Promise((resolve, reject) =>
      request(target, resolve).on("error", reject).end(statements),
    );
    if (response.statusCode !== 200) throw new Error(`SQLite has refused ${statements}`);
    await json(response);
  }
}

function readable(key, value) {
  if (this[key] instanceof Uint8Array) return Buffer.from(this[key]).toString();
  return value instanceof Map ? Object.fromEntries(value) : value;
}

await serve(async (kind, text, times) => {
  const call = kind === "sdk" && JSON.parse(text);
  if (call && call[0].startsWith("kit.")) kit = await import("./kit.mjs");
  const began = performance.now();
  const result = await (call ? sdk(...call) : sqlite(text, Number(times)));
  return { seconds: (performance.now() - began) / 1000, output: JSON.stringify(result ?? null, readable) };
});
client.close();
