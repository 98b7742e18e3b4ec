// The types that travel beside the JSON of a value, so that a Date, a Buffer, a Map, a Set and a bigint arrive as such.
// docs/reference/value-types.md has the format, which the Python SDK shares. Of Python's types, only bytes are restored.

/** Null for plain JSON, the name of an encoding, or the index of a node. */
export type Type = null | string | number;

interface Node {
  is: string;
  /** The class that a list stands for. */
  as?: string;
  each?: Type;
  items?: Type[];
  members?: Record<string, Type>;
  of?: Type;
}

const BYTES_MAX = 1500 << 10; // The cluster takes 2 MiB, and encryption adds a third.

/** Collects the nodes of one value. Equal nodes are written once. */
export class TypeTable {
  readonly #indexes = new Map<string, number>();

  #add(node: Node): number {
    const text = JSON.stringify(node);
    if (!this.#indexes.has(text)) this.#indexes.set(text, this.#indexes.size);
    return this.#indexes.get(text)!;
  }

  list(items: Type[], as?: string): Type {
    if (items.some((item) => item !== items[0])) return this.#add({ is: "list", as, items });
    const each = items[0] ?? null;
    return each === null && !as ? null : this.#add({ is: "list", as, each });
  }

  object(members: [string, Type][]): Type {
    const typed = members.filter(([, type]) => type !== null);
    return typed.length > 0 ? this.#add({ is: "dict", members: Object.fromEntries(typed) }) : null;
  }

  /** The root is the last node, because it is made after all others and differs from them. */
  text(root: string | number, what: string): string {
    const text = typeof root === "string" ? JSON.stringify(root) : `[${[...this.#indexes.keys()].join()}]`;
    if (Buffer.byteLength(text) <= BYTES_MAX) return text;
    throw new RangeError(`${what} needs more than 1,500 KiB for its types; use a File`);
  }
}

const ENCODINGS = new Map<string, (data: never) => unknown>([
  ["js:date", (text: string) => new Date(text)],
  ["js:bigint", BigInt],
  ["bytes", (text: string) => Buffer.from(text, "base64")],
  ["bytes:url", (text: string) => Buffer.from(text, "base64url")],
  ["bytes:hex", (text: string) => Buffer.from(text, "hex")],
  ["bytes:utf8", (text: string) => Buffer.from(text)],
  ["bytes:array", (text: string) => new Uint8Array(Buffer.from(text, "base64"))],
]);

export interface Reading {
  /** Rebuilds a part that has no type. */
  plain(value: unknown): unknown;
  object(entries: [string, unknown][]): unknown;
}

/** Returns a copy of decoded JSON with the built-in types that its sender had. */
export function withTypes(value: unknown, types: unknown, reading: Reading): unknown {
  const nodes = Array.isArray(types) ? (types as Node[]) : [];
  const read = (data: unknown, type: Type = null): unknown => {
    if (typeof type === "string" && ENCODINGS.has(type)) return ENCODINGS.get(type)!(data as never);
    const node = typeof type === "number" ? nodes[type] : undefined;
    if (node?.is === "root") return read(data, node.of);
    if (!node || typeof data !== "object" || data === null || node.is === "converted") return reading.plain(data);
    const { members = {}, each } = node;
    if (!Array.isArray(data)) {
      const typeOf = (key: string) => (Object.hasOwn(members, key) ? members[key] : each);
      return reading.object(Object.entries(data).map(([key, member]) => [key, read(member, typeOf(key))]));
    }
    const known = node.items ?? Object.values(members); // A named tuple of Python has members.
    const items = data.map((item, index) => read(item, known[index] ?? each));
    return node.as === "Map" ? new Map(items as [unknown, unknown][]) : node.as === "Set" ? new Set(items) : items;
  };
  return read(value, Array.isArray(types) ? nodes.length - 1 : (types as Type));
}
