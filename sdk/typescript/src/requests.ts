// Sends a request to an instance, and waits for its reply across node failures.
import { wholeNumber } from "./definitions.js";
import { RequestError, TimeoutError } from "./errors.js";
import { steadyNow } from "./timers.js";
import { route, waiting, type Query, type Transport } from "./transport.js";
import { unpack } from "./values.js";

interface Progress {
  id: number;
  instance: number;
  state: "pending" | "replied" | "refused" | "unanswered";
  value?: unknown;
  error?: { message: string; type?: string; details?: unknown };
}

export async function sendRequest<T>(
  transport: Transport,
  { path, query, ...rest }: { path: string; query: Query; body: string; headers: Record<string, string> },
  timeoutMs: number | undefined,
): Promise<T> {
  const deadline =
    steadyNow() + (timeoutMs === Infinity ? Infinity : (wholeNumber("timeoutMs", timeoutMs) ?? Infinity));
  const first = { method: "POST", ...waiting(path, deadline, query), ...rest, isNew: true };
  let progress = await transport.write<Progress>(first);
  while (progress.state === "pending") {
    if (steadyNow() >= deadline)
      throw new TimeoutError(`workflow ${progress.instance} has not yet replied to request ${progress.id}`);
    progress = await transport.request({ method: "GET", ...waiting(route`/v1/requests/${progress.id}`, deadline) });
  }
  await transport.coder.open(progress, progress.state === "replied");
  if (progress.state !== "replied") throw new RequestError(progress.state, progress.error!, progress.instance);
  return unpack(progress.value ?? null) as T;
}
