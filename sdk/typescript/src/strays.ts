// Keeps an error that a step or a workflow function leaves uncaught from ending the worker and its other calls. The errors
// of other code are left to the runtime. A callback has the scope of the attempt that created its source, such as a timer
// or a pooled connection. That attempt fails if it still runs, and otherwise its log gets a warning.
import { inspect } from "node:util";
import { scopes } from "./ambient.js";
import { isInSlice, noteHandled, OWN_LISTENER, refusals, runningFunction, hasRejectionListener } from "./code/turns.js";
import { describe } from "./errors.js";
import { printDetail } from "./output.js";
import { nextTick, setImmediate } from "./timers.js";

const DENO_WARNING =
  "warning: an uncaught error ends this worker, and its calls will run again. Deno does not tell which step " +
  "a timer's callback belongs to, so if a step has set that timer, catch the error in the callback.";

let isListening = false;

/** Returns false if the running code belongs to no step or function. */
function report(error: unknown): boolean {
  const scope = scopes.getStore();
  const call = scope?.call;
  const player = refusals.get(error as object) ?? scope?.player ?? runningFunction();
  if (!call && !player) return false;
  if (call?.failUncaught(error)) return true;
  const { type, message, traceback } = describe(error);
  const summary = call
    ? `nothing has caught an error of ${call.process}, or of other code that uses a connection or timer that it created; ` +
      "its attempt had already ended, so no attempt fails for it"
    : `nothing has caught an error of ${player!.workflow}`;
  const warning = `${summary}: ${traceback || message}`;
  printDetail(`warning: in workflow ${(call ?? player!).instance}, ${summary}`, traceback || message, type);
  if (call) call.log(`warning: ${warning}`);
  else player!.warn(warning);
  return true;
}

/** The runtime calls this just before it decides whether to exit. */
function onUncaught(error: unknown): void {
  if (process.hasUncaughtExceptionCaptureCallback()) return;
  if (report(error)) process.once("uncaughtException", () => {});
  else if (process.versions.deno && process.listenerCount("uncaughtException") === 0) console.error(DENO_WARNING);
}

function onRejection(error: unknown, promise: Promise<unknown>): void {
  const player = scopes.getStore()?.player;
  if (player) return player.noteRejection(promise, error);
  if (report(error) || hasRejectionListener()) return;
  // Bun does not tell whose the promise of a `then` or a `Promise.all` is.
  if (process.versions.bun && isInSlice())
    return printDetail("warning: nothing has awaited this error yet", inspect(error));
  process.off("unhandledRejection", onRejection);
  void Promise.reject(error);
  setImmediate(() => process.on("unhandledRejection", onRejection));
}

/** Node.js leaves the scope of a microtask before it reports its error, so a step's is thrown again from a tick. */
function keepScopeOfMicrotasks(): void {
  const enqueue = globalThis.queueMicrotask;
  globalThis.queueMicrotask = function queueMicrotask(callback) {
    if (typeof callback !== "function" || !scopes.getStore()?.call) return enqueue(callback);
    enqueue(() => {
      try {
        callback();
      } catch (error) {
        nextTick(() => {
          throw error;
        });
      }
    });
  };
}

export function catchStrayErrors(): void {
  if (isListening) return;
  isListening = true;
  keepScopeOfMicrotasks();
  process.on("uncaughtExceptionMonitor", onUncaught).on("rejectionHandled", noteHandled);
  process.on("unhandledRejection", Object.assign(onRejection, { [OWN_LISTENER]: true }));
}
