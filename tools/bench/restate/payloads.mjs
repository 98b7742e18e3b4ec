// The counterpart of payloads.py.
const kind = process.env.VALUES ?? "number";
const ROWS = { "2kB": 20, "20kB": 200, models: 20 }[kind];
const TEXT = 'The model\'s answer has "quotes", line breaks and a few letters such as é.\n'.repeat(270);

async function makeSchema() {
  const { z } = await import("zod");
  const row = { id: z.number(), name: z.string(), price: z.number(), paid: z.boolean(), tags: z.array(z.string()) };
  return z.object({ n: z.number(), rows: z.array(z.object(row)) });
}

/** For the arguments of a function or task. Only models have one. */
export const schema = kind === "models" ? await makeSchema() : undefined;

const unique = () => `${Math.random()}${Math.random()}`;

export function pack(n) {
  if (kind === "number") return n;
  if (kind === "text") return { n, text: unique() + TEXT };
  const row = (_, id) => ({ id, name: unique(), price: id + 0.25, paid: true, tags: ["a", "b"] });
  const value = { n, rows: Array.from({ length: ROWS }, row) };
  return schema ? schema.parse(value) : value;
}

export const unpack = (value) => (kind === "number" ? value : value.n);
