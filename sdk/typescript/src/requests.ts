// Sends a request to an instance, and waits for its reply across node failures.
import { wholeNumber } from "./definitions.js";
import { RequestError, TimeoutError } from "./errors.js";
import type { WaitOptions } from "./options.js";
import { steadyNow } from "./timers.js";
import type { Query, Transport } from "./transport.js";
import { unpack } from "./values.js";
import { limitsOf } from "./waits.js";

interface Progress {
  id: number;
  instance: number;
  state: "pending" | "replied" | "refused" | "unanswered";
  value?: unknown;
  types?: unknown;
  error?: { message: string; type?: string; details?: unknown };
}

export async function sendRequest<T>(
  transport: Transport,
  { path, query, ...rest }: { path: string; query: Query; body: string; headers: Record<string, string> },
  options: WaitOptions,
): Promise<T> {
  const timeoutMs = options.timeoutMs === Infinity ? Infinity : wholeNumber("timeoutMs", options.timeoutMs);
  const limits = limitsOf({ ...options, timeoutMs });
  const isPending = ({ state }: Progress) => state === "pending";
  let progress = await transport.waits.write<Progress>({ method: "POST", path, ...rest }, query, limits);
  while (progress.state === "pending") {
    if (steadyNow() >= limits.deadline)
      throw new TimeoutError(`workflow ${progress.instance} has not yet replied to request ${progress.id}`);
    progress = await transport.waits.next("requests", progress, isPending, limits);
  }
  await transport.coder.open(progress, progress.state === "replied");
  if (progress.state !== "replied") throw new RequestError(progress.state, progress.error!, progress.instance);
  return unpack(progress.value ?? null, progress.types) as T;
}
