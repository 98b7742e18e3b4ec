// Tells whether a run that starts late would still see the variables of its call. JavaScript hides the variables of a
// closure, so they are read through the inspector.
import { hasInspector, hiddenProperties } from "../runtime.js";

const FUNCTIONS_MAX = 32;

export type AnyFunction = (...args: never) => unknown;

/** A copy of the variables in one scope. */
export interface Scope {
  description: string;
  object: Record<string, unknown>;
}

/**
 * Returns the scopes around a function, the innermost first and without those that all instances share, and the values that
 * it is bound to. `top` is the outermost if that has no name, which is how the top level of a CommonJS module looks.
 */
export function look(closure: AnyFunction): { scopes: Scope[]; top?: Scope; bound: unknown[] } {
  const { "[[Scopes]]": list = [], ...bound } = hiddenProperties(closure);
  const all = Array.from(list as Scope[]);
  const scopes = all.filter(({ description }) => !/^(Global|Module|Script)/.test(description));
  return {
    scopes,
    top: all.at(-2)?.description === "Closure" ? all.at(-2) : undefined,
    bound: Object.values(bound).flat(),
  };
}

function isIdentical({ object: left }: Scope, other: Scope | undefined): boolean {
  const names = Object.keys(other?.object ?? {});
  return names.length === Object.keys(left).length && names.every((name) => Object.is(left[name], other!.object[name]));
}

/**
 * Reads the local variables of these functions, and of the functions in those variables. Returns a test of whether all
 * are still identical, or undefined if they cannot be read. The top level of the module of `workflow` may change.
 */
export function readVariables(values: readonly unknown[], workflow: AnyFunction): (() => boolean) | undefined {
  if (!hasInspector()) return undefined;
  const isFunction = (value: unknown): value is AnyFunction => typeof value === "function";
  const functions = new Set(values.filter(isFunction));
  const read = new Map<AnyFunction, Scope[]>();
  for (const closure of functions) {
    if (functions.size > FUNCTIONS_MAX) return undefined;
    const { scopes, top, bound } = look(closure);
    if (scopes.length > 0) read.set(closure, scopes);
    const inner = scopes.flatMap((scope) => (scope === top ? [] : Object.values(scope.object)));
    for (const value of [...inner, ...bound]) if (isFunction(value)) functions.add(value);
  }
  return () =>
    [...read].every(([closure, before]) => {
      const { scopes, top } = look(closure);
      return scopes.every(
        (one, at) => isIdentical(one, before[at]) || (one === top && isIdentical(one, look(workflow).top)),
      );
    });
}
