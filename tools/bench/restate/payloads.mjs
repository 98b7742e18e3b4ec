// The counterpart of payloads.py.
import { randomBytes } from "node:crypto";

const kind = process.env.VALUES ?? "number";
const ROWS = { "2kB": 20, "20kB": 200, models: 12 }[kind];
const TEXT = 'The model\'s answer has "quotes", line breaks and a few letters such as é.\n'.repeat(270);

async function makeSchema() {
  const { z } = await import("zod");
  const row = z.strictObject({
    id: z.string().uuid(),
    name: z.string().min(1).max(100),
    price: z.string().regex(/^\d+\.\d\d$/),
    status: z.enum(["open", "paid"]),
    tags: z.array(z.string()),
    quantity: z.number().int().positive().default(1),
    note: z.string().optional(),
  });
  return z.object({ n: z.number(), created: z.coerce.date(), rows: z.array(row), coupon: z.string().optional() });
}

/** For the arguments of a function or task. Only models have one. */
export const schema = kind === "models" ? await makeSchema() : undefined;

function modelRow(name, index) {
  const id = `${name.slice(0, 8)}-${name.slice(8, 12)}-4000-8000-${name.slice(12, 24)}`;
  const row = { id, name: name.slice(20), price: `${index}.25`, status: "paid", tags: ["a", "b"] };
  return index ? row : { ...row, quantity: 2, note: "gift" };
}

/** The JSON that a client sends, before any schema has added its defaults. */
export function input(n) {
  if (kind === "number") return n;
  if (kind === "text") return { n, text: randomBytes(20).toString("hex") + TEXT };
  const digits = randomBytes(20 * ROWS).toString("hex");
  const names = Array.from({ length: ROWS }, (_, index) => digits.slice(40 * index, 40 * index + 40));
  if (schema) return { n, created: new Date().toISOString(), rows: names.map(modelRow) };
  return { n, rows: names.map((name, id) => ({ id, name, price: id + 0.25, paid: true, tags: ["a", "b"] })) };
}

export const pack = (n) => (schema ? schema.parse(input(n)) : input(n));

export const unpack = (value) => (kind === "number" ? value : value.n);
