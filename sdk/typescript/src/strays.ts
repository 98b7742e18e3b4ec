// Keeps an error that a step or a workflow function leaves uncaught from ending the worker and its other calls.
import { scopes } from "./ambient.js";
import { runningFunction } from "./code/turns.js";
import { describe } from "./errors.js";

/** Node.js calls this just before it decides whether to exit. The errors of other code are left to it. */
function monitor(error: unknown): void {
  if (process.hasUncaughtExceptionCaptureCallback()) return;
  const scope = scopes.getStore();
  const call = scope?.call;
  const player = scope?.player ?? runningFunction();
  if (!call && !player) return;
  process.once("uncaughtException", () => {});
  const { message, traceback } = describe(error);
  const warning = `nothing has caught an error of ${call?.process ?? player!.workflow}: ${traceback || message}`;
  console.error(`warning: in workflow ${(call ?? player!).instance}, ${warning}`);
  if (call) call.log(`warning: ${warning}`);
  else player!.warn(warning);
}

export function catchStrayErrors(): void {
  process.off("uncaughtExceptionMonitor", monitor).on("uncaughtExceptionMonitor", monitor);
}
