// Decides when a worker has to make way for a new process, and ends the old one.
import { integerIn, ofType } from "./definitions.js";
import { setTimeout } from "./timers.js";

const EXIT_CODE = 79; // A worker job replaces such a task at once, and counts no failure.
const EXIT_MS = 5000;

export interface Limits {
  /** After this many attempts of steps, the worker takes no more calls, and the process exits with the code 79. */
  maxCalls?: number;
  /** The same, if its resident memory is above this many bytes at the end of an attempt. */
  maxMemory?: number;
  /** The same, if a step still runs 2 s after its timeout. The default is true in a worker job, and with a limit. */
  exitWhenStuck?: boolean;
}

export function checkLimits({ maxCalls, maxMemory, exitWhenStuck }: Limits): Limits {
  return {
    maxCalls: integerIn("maxCalls", maxCalls, 1, Number.MAX_SAFE_INTEGER),
    maxMemory: integerIn("maxMemory", maxMemory, 1, Number.MAX_SAFE_INTEGER),
    exitWhenStuck: ofType("exitWhenStuck", exitWhenStuck, "boolean"),
  };
}

export function exitsWhenStuck({ maxCalls, maxMemory, exitWhenStuck }: Limits): boolean {
  return exitWhenStuck ?? Boolean(maxCalls || maxMemory || process.env.CLUSTERD_BUILD);
}

/** Says which limit has been reached when this many attempts have ended. */
export function limitReached({ maxCalls, maxMemory }: Limits, attempts: number): string | undefined {
  if (maxCalls && attempts >= maxCalls) return `it has reached its maxCalls of ${maxCalls}`;
  const used = maxMemory && process.memoryUsage().rss;
  return used && used > maxMemory ? `it uses ${used} bytes, more than its maxMemory of ${maxMemory}` : undefined;
}

/** Gives the program time for its own clean-up. A stuck function could keep it alive for ever. */
export function exitSoon(): void {
  process.once("exit", () => (process.exitCode = EXIT_CODE));
  process.exitCode = EXIT_CODE;
  setTimeout(() => process.exit(EXIT_CODE), EXIT_MS).unref();
}
