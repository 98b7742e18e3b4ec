// program.js ACTION ARGUMENT...: uses the TypeScript SDK and prints what it sees, until SIGINT. See program.py.
import { once } from "node:events";
import { Client, Worker } from "clusterd";

const [client, interrupted] = [new Client({ retryForMs: 3_600_000 }), new AbortController()];
const { signal } = interrupted;
process.on("SIGINT", () => interrupted.abort());

function show(value = null) {
  if (value?.values instanceof Map)
    value.values = Object.fromEntries([...value.values].map(([key, data]) => [key, data.toString("hex")]));
  console.log(JSON.stringify(value));
}

async function showAll(values) {
  for await (const value of values) show(value);
}

async function hold(handle) {
  console.log(`held ${handle.token ?? handle.id}`);
  await once(handle.signal, "abort", { signal });
  console.log(handle.held ? "still valid" : "lost");
}

const actions = {
  lock: (name, ttl, timeout) => client.lock(name, hold, { ttlMs: ttl * 1000, timeoutMs: timeout * 1000, signal }),
  campaign: (name, value) => client.campaign(name, value, hold, { ttlMs: 600000, signal }),
  lease: (key, ttl) =>
    client.lease((lease) => client.put(key, "here", { lease: lease.id }).then(() => hold(lease)), {
      ttlMs: ttl * 1000,
    }),
  prefix: (key, after) => showAll(client.watch(key, { prefix: true, after: after && Number(after), signal })),
  key: (key) => showAll(client.watch(key, { signal })),
  observe: (name) => showAll(client.observe(name, { signal })),
  members: () => showAll(client.watchMembers({ signal })),
  events: () => showAll(client.events()),
  leader: (name) => client.leader(name).then(show),
  topic: (name, wait) => client.topic(name, { waitMs: wait * 1000 }).then(show),
  poll: (path) => client.transport.request({ method: "GET", path: `${path}&wait=10m`, waitMs: 600000 }).then(show),
  work: (name) => new Worker({ client }).process(name, () => name).run(),
};

await actions[process.argv[2]](...process.argv.slice(3)).catch((error) => {
  if (error.name !== "AbortError") throw error;
});
