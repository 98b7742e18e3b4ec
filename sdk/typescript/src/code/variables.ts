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

/** The scopes around a function, the innermost first, without those that all instances share. */
export function localScopes(closure: AnyFunction, hidden = hiddenProperties(closure)): Scope[] {
  const scopes = Array.from((hidden["[[Scopes]]"] ?? []) as Scope[]);
  return scopes.filter(({ description }) => !/^(Global|Module|Script)/.test(description));
}

/** The last scope before the global one, if it has no name. This is how the top level of a CommonJS module looks. */
function topLevel(hidden: Record<string, unknown>): Scope | undefined {
  const scope = Array.from((hidden["[[Scopes]]"] ?? []) as Scope[]).at(-2);
  return scope?.description === "Closure" ? scope : undefined;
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
  const isFunction = (value: unknown) => typeof value === "function";
  const functions = new Set(values.filter(isFunction) as AnyFunction[]);
  const read = new Map<AnyFunction, Scope[]>();
  for (const closure of functions) {
    if (functions.size > FUNCTIONS_MAX) return undefined;
    const hidden = hiddenProperties(closure);
    const scopes = localScopes(closure, hidden);
    if (scopes.length > 0) read.set(closure, scopes);
    const inner = scopes.filter((scope) => scope !== topLevel(hidden)).flatMap(({ object }) => Object.values(object));
    for (const value of [...inner, ...Object.values(hidden).flat()])
      if (isFunction(value)) functions.add(value as AnyFunction);
  }
  const isShared = (scope: Scope) => isIdentical(scope, topLevel(hiddenProperties(workflow)));
  return () =>
    [...read].every(([closure, before]) => {
      const hidden = hiddenProperties(closure);
      return localScopes(closure, hidden).every(
        (scope, index) => isIdentical(scope, before[index]) || (scope === topLevel(hidden) && isShared(scope)),
      );
    });
}
