// Checks that guess. They only warn, and run only under `clusterctl dev` and in tests.
import { inspect } from "node:util";
import { hasInspector } from "../runtime.js";
import { look, type AnyFunction } from "./variables.js";

const PATH = /(?<![\w$]|[^.]\.)[\p{L}_$][\p{L}\w$]*(?:\??\.[\p{L}\w$]+)*/gu;
const AFTER_AWAIT = /(?:\bawait\b[^;\n]*[;\n]|\.then\()(.*)/s;
const DATA = /^(Object|Map|Set|Date|Buffer|\w*Array)$/;

export const checks = { enabled: process.env.CLUSTERD_DEV === "1" };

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

/**
 * Notes the data that the source text of a closure names, or only its part after the first `await`. Returns a function
 * that lists what has changed since.
 */
export function watchData(closure: AnyFunction, args: readonly unknown[], afterAwait: boolean): () => string[] {
  const source = afterAwait ? AFTER_AWAIT.exec(String(closure))?.[1] : String(closure);
  if (source === undefined) return () => [];
  const read = () => {
    const data = new Map(args.map((value, index) => [`args[${index}]`, describeData(value)]));
    const scopes = hasInspector() ? look(closure).scopes : [];
    for (const path of source.match(PATH) ?? []) {
      const [name, ...keys] = path.split(/\??\./) as [string, ...string[]];
      const value = scopes.find(({ object }) => Object.hasOwn(object, name))?.object[name];
      if (value !== undefined) data.set(path, describeData(value, keys));
    }
    return data;
  };
  const before = read();
  return () => [...read()].filter(([path, now]) => (before.get(path) ?? now) !== now).map(([path]) => path);
}
