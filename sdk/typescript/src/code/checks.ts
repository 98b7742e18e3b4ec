// Checks that guess. They only warn, and run only under `clusterctl dev` and in tests.
import { inspect } from "node:util";
import { hasInspector } from "../runtime.js";
import { look, valueOf, type AnyFunction } from "./variables.js";

const PATH = /(?<![\w$]|[^.]\.)[\p{L}_$][\p{L}\w$]*(?:\??\.[\p{L}\w$]+)*/gu;
const AFTER_AWAIT = /(?:\bawait\b[^;\n]*[;\n]|\.then\()(.*)/s;
const DATA = /^(Object|Map|Set|Date|Buffer|\w*Array)$/;

export const checks = { enabled: process.env.CLUSTERD_DEV === "1", runsMax: 200 };

/** Follows a path such as `order.items` without running a getter, and describes the data there. */
function describeData(value: unknown, keys: string[] = []): string {
  for (const key of keys) {
    const member = Object.getOwnPropertyDescriptor(Object(value), key);
    if (!member || !("value" in member)) break;
    value = member.value;
  }
  if (Object(value) === value && !DATA.test((value as object).constructor?.name ?? "Object")) return "";
  return inspect(value, { depth: 4, maxArrayLength: 1000, customInspect: false });
}

/** Notes the data that the text of a closure names after its first `await`. Returns a function that lists the changes. */
export function watchData(closure: AnyFunction, args: readonly unknown[]): () => string[] {
  const source = AFTER_AWAIT.exec(String(closure))?.[1];
  if (source === undefined) return () => [];
  const read = () => {
    const data = new Map(args.map((value, index) => [`args[${index}]`, describeData(value)]));
    const scopes = hasInspector() ? look(closure).scopes : [];
    for (const path of source.match(PATH) ?? []) {
      const [name, ...keys] = path.split(/\??\./) as [string, ...string[]];
      const scope = scopes.find(({ object }) => Object.keys(object).includes(name));
      const value = scope && valueOf(scope, name);
      if (value !== undefined && typeof value !== "symbol") data.set(path, describeData(value, keys));
    }
    return data;
  };
  const before = read();
  return () => [...read()].filter(([path, now]) => (before.get(path) ?? now) !== now).map(([path]) => path);
}
