// Tells whether a run that starts late would still see what it could at its call. Only the inspector shows variables.
import { types } from "node:util";
import { hasInspector, hiddenProperties } from "../runtime.js";
import type { Execution } from "./execution.js";

const [FUNCTIONS_MAX, VALUES_MAX] = [32, 2000];
const UNSET = Symbol("unset");
const PLAIN = [null, Object.prototype, Array.prototype, Uint8Array.prototype, Buffer.prototype];
// No inspector shows the `this` of an arrow function, which cannot reach it without one of these words or an escape.
const MAY_USE_THIS = /\b(this|super|eval)\b|\\u/;
const outside = new WeakMap<AnyFunction, Set<unknown>>();

export type AnyFunction = (...args: never) => unknown;
type Scope = { description: string; object: Record<string, unknown> }; // A copy of its variables.

/** Returns the scopes around a function, the innermost first, with and without the top level, and what it is bound to. */
export function look(closure: AnyFunction): { all: Scope[]; scopes: Scope[]; bound: unknown[] } {
  const { "[[Scopes]]": list = [], ...bound } = hiddenProperties(closure);
  const all = Array.from(list as Scope[]).filter(({ description }) => description !== "Global");
  const scopes = all.filter(({ description }) => !/^(Module|Script)/.test(description));
  return { all, scopes, bound: Object.values(bound).flat() };
}

/** The value of a variable. V8 throws for one whose declaration has not been reached. */
export function valueOf({ object }: Scope, name: string): unknown {
  try {
    return object[name];
  } catch {
    return UNSET;
  }
}

const entries = (scope?: Scope) => Object.keys(scope?.object ?? {}).flatMap((name) => [name, valueOf(scope!, name)]);

/** The keys and values of an object, or undefined if it may have hidden state, as an instance of a class may. */
function contents(value: object): unknown[] | undefined {
  if (types.isProxy(value) || types.isModuleNamespaceObject(value)) return undefined;
  if ((Array.isArray(value) || types.isUint8Array(value)) && value.length > VALUES_MAX) return undefined;
  const [prototype, found] = [Object.getPrototypeOf(value), [] as unknown[]];
  const isSmall = (types.isMap(value) || types.isSet(value)) && value.size <= VALUES_MAX;
  if (prototype === Date.prototype && types.isDate(value)) found.push(+value);
  else if (isSmall && [Map.prototype, Set.prototype].includes(prototype)) found.push(...[...value.entries()].flat());
  else if (typeof value === "function") found.push(typeof prototype === "function" && prototype.name && prototype);
  else if (!PLAIN.includes(prototype)) return undefined;
  for (const key of Reflect.ownKeys(value)) {
    const member = Reflect.getOwnPropertyDescriptor(value, key)!;
    found.push(key, ...("value" in member ? [member.value] : [member.get, member.set]));
  }
  return found;
}

/** The values around a workflow function, and the functions that they export. A replay would get the same ones. */
function sharedBy(workflow: AnyFunction): Set<unknown> {
  const values = look(workflow).all.flatMap(entries);
  const members = values.flatMap((value) => (Object(value) === value && contents(value as object)) || []);
  return new Set([...values, ...members.filter((one) => typeof one === "function")]);
}

const isSame = (left: unknown[], right: unknown[] | undefined) =>
  left.length === right?.length && left.every((value, at) => Object.is(value, right[at]));

/** Lists all that can be reached from these values through variables and members, or returns undefined if it cannot. */
function reach(roots: readonly unknown[], workflow: AnyFunction, ctx: unknown): unknown[] | undefined {
  if (!outside.has(workflow)) outside.set(workflow, sharedBy(workflow));
  const [found, seen, shared] = [[...roots], new Set([ctx]), outside.get(workflow)!];
  let functions = 0;
  // The top level of a CommonJS module looks like the scope of a function.
  const isTop = (scope: Scope) => isSame(entries(scope), entries(look(workflow).all.at(-1)));
  for (const value of found) {
    if (Object(value) !== value || seen.has(value) || shared.has(value)) continue;
    seen.add(value);
    const members = contents(value as object);
    if (!members || found.length + members.length > VALUES_MAX) return undefined;
    found.push(members.length, ...members);
    if (typeof value !== "function") continue;
    if (++functions > FUNCTIONS_MAX) return undefined;
    const hasOwnThis = Reflect.getOwnPropertyDescriptor(value, "prototype")?.configurable === false;
    if (!hasOwnThis && MAY_USE_THIS.test(Function.prototype.toString.call(value))) return undefined;
    const { all, scopes, bound } = look(value as AnyFunction);
    found.push(...bound, ...scopes.filter((scope) => scope !== all.at(-1) || !isTop(scope)).flatMap(entries));
  }
  return found;
}

/** Returns a test of whether all that a run can reach is still identical, or undefined if that cannot be told. */
export function readVariables(roots: readonly unknown[], { code, ctx }: Execution): (() => boolean) | undefined {
  const before = hasInspector() ? reach(roots, code.body, ctx) : undefined;
  return before && (() => isSame(before, reach(roots, code.body, ctx)));
}
