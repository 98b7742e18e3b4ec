// Warns when a run that has started from a replay changes that replay's variables or objects. They are copies, so the
// function that continues the instance does not see the change, and neither does the next attempt.
//
// The function of the replay goes on after the call, and changes its variables too. The run's changes are therefore
// looked for during its synchronous part and after the replay, or up to its end if it ends without another outcome.
import { types } from "node:util";
import type { Call } from "../calls.js";
import { hasInspector } from "../runtime.js";
import { nextTick, queueMicrotask, steadyNow } from "../timers.js";
import type { Run } from "./run.js";
import { look, valueOf, type AnyFunction } from "./variables.js";

const [FUNCTIONS_MAX, ITEMS_MAX, VALUES_MAX] = [16, 1000, 10_000];
const BUDGET_MS = 2000; // For all the runs of one instance.
const NAME = /[\p{ID_Start}$_][\p{ID_Continue}$]*/gu;

/** For each name, its value and then all that can be reached from that. */
type State = Map<string, unknown[]>;

function partsOf(value: object): unknown[] {
  if (types.isProxy(value) || types.isPromise(value) || types.isModuleNamespaceObject(value)) return [];
  if (types.isDate(value)) return [+value];
  if (Array.isArray(value) || types.isTypedArray(value)) return [value.length, ...value.slice(0, ITEMS_MAX)];
  if (types.isMap(value) || types.isSet(value))
    return [value.size, ...(value.size > ITEMS_MAX ? [] : [...value].flat())];
  const keys = Object.keys(value);
  return [keys.length, ...keys.slice(0, ITEMS_MAX).map((key) => Object.getOwnPropertyDescriptor(value, key)!.value)];
}

/** Reads the arguments of a run, and the variables that it and the functions in them mention. It fills in `seen`. */
function read({ closure, args = [] }: Run, seen: Set<unknown>): State {
  const state: State = new Map();
  const pending: [string, unknown][] = args.map((value, index) => [`args[${index}]`, value]);
  let functions = 0;
  const addVariables = (name: string, value: AnyFunction) => {
    const mentioned = new Set(Function.prototype.toString.call(value).match(NAME));
    const { scopes, bound } = look(value);
    for (const scope of scopes)
      for (const one of Object.keys(scope.object)) if (mentioned.delete(one)) pending.push([one, valueOf(scope, one)]);
    for (const one of bound) pending.push([name, one]);
  };
  addVariables("a bound argument", closure);
  for (const [name, value] of pending) {
    (state.get(name) ?? state.set(name, []).get(name)!).push(value);
    if (Object(value) !== value || seen.has(value) || pending.length > VALUES_MAX) continue;
    seen.add(value);
    if (typeof value !== "function") for (const part of partsOf(value as object)) pending.push([name, part]);
    else if (functions++ < FUNCTIONS_MAX) addVariables(name, value as AnyFunction);
  }
  return state;
}

/** Watches the runs of one instance. */
export class Copies {
  readonly #reported = new Set<string>();
  #spentMs = 0;

  #read(run: Run, seen: Set<unknown>): State {
    const began = steadyNow();
    const state = read(run, seen);
    this.#spentMs += steadyNow() - began;
    return state;
  }

  /** Calls `invoke`, which starts `copy` in place of `original`. `stopped` settles when the replay has stopped. */
  watch(original: Run, copy: Run, call: Call, stopped: Promise<unknown>, invoke: () => unknown): unknown {
    const isWanted = () => !this.#reported.has(copy.name) && this.#spentMs < BUDGET_MS;
    if (!hasInspector() || !isWanted()) return invoke();
    const shared = new Set<unknown>(); // What both can reach is not a copy.
    const originals = this.#read(original, shared);
    const first = this.#read(copy, new Set(shared));
    let before = first;
    let position: number | undefined = copy.execution.position; // At which `before` was read.
    let isOver = false;
    const resume = () => {
      position = !isOver && isWanted() ? copy.execution.position : undefined;
      if (position !== undefined) before = this.#read(copy, new Set(shared));
    };
    const compare = () => {
      if (position !== copy.execution.position || this.#reported.has(copy.name)) return;
      position = undefined;
      const changed = [...this.#read(copy, new Set(shared))].filter(([name, now]) => {
        const old = before.get(name) ?? now;
        if (old.length === now.length && old.every((value, at) => Object.is(value, now[at]))) return false;
        const wasEqual = Object.is(first.get(name)?.[0], originals.get(name)?.[0]); // A variable from outside stays so.
        return !wasEqual || !Object.is(now[0], this.#read(original, new Set()).get(name)?.[0]);
      });
      if (changed.length === 0) return;
      this.#reported.add(copy.name);
      call.log(
        `warning: the run ${copy.name} changed a copy of ${changed.map(([name]) => name).join(", ")}, because it ` +
          "started late or was retried; neither the function nor another attempt sees that change to the variable " +
          "or its object, so return the value instead",
      );
    };
    queueMicrotask(resume); // This precedes whatever the run awaits, and follows the function's present stretch.
    queueMicrotask(() => nextTick(resume)); // The turn has ended, and no timer of the run has fired yet.
    void stopped.then(resume);
    let output: unknown;
    try {
      output = invoke();
    } finally {
      isOver = !(output instanceof Promise);
      compare();
    }
    return output instanceof Promise ? output.finally(() => ((isOver = true), compare())) : output;
  }
}
