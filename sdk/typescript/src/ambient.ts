// What the running code belongs to. The value follows the code across awaits.
import { AsyncLocalStorage } from "node:async_hooks";
import type { Attempt, Call } from "./calls.js";
import type { Player } from "./code/turns.js";
import { ClusterdError, NonRetryableError } from "./errors.js";
import { checkCall } from "./signatures.js";

export interface Scope {
  /** A schema runs only to show its fields, so operations have no effect. */
  isProbe?: boolean;
  /** Set in a step, and not in a workflow function. */
  readonly call?: Attempt;
  /** Set in a workflow function. */
  readonly player?: Player;
  /** Set in an entrant of `ctx.race`, which can be cancelled as a whole, and in `ctx.shield`. */
  readonly parent?: Scope;
  /** Whether the function of a `ctx.shield` is running. */
  isShield?: boolean;
  /** Why it was cancelled, or, for a shield, why it will be. */
  cancellation?: string;
}

export const scopes = new AsyncLocalStorage<Scope>();

/** Refuses, inside a run, something that a replay of the function has to repeat. The log tells even if the run catches it. */
export function checkOutsideRun(what: string): void {
  const call = scopes.getStore()?.call;
  if (!call) return;
  const message = `${what} cannot be used inside ctx.run(), which a replay skips; use it before or after`;
  call.warnOnce(message);
  throw new NonRetryableError(message);
}

/**
 * Returns the attempt that the calling code is part of. It is also the last argument of every step's function.
 * @throws ClusterdError outside a step, a process or `ctx.run`.
 */
export function currentCall(): Call {
  checkCall("", "currentCall", arguments);
  const call = scopes.getStore()?.call;
  if (!call) throw new ClusterdError("currentCall() works only inside a step, a process or ctx.run()");
  return call;
}
