// `Worker.replay`: runs a workflow function against the journal of an instance, for a debugger or a regression test.
import { readFile } from "node:fs/promises";
import { ClusterdError, ReplayError } from "../errors.js";
import type { Instance } from "../records.js";
import { route, type Transport } from "../transport.js";
import { decode } from "../values.js";
import type { Functions } from "../worker.js";
import { replay } from "./answer.js";
import { Execution } from "./execution.js";
import { readJournal, toJournal, type Journal, type Outcome, type Recorded } from "./journal.js";

type Exported = { instance: number; workflow: string; answered: number; entries: (Outcome | Recorded)[] };
type Loaded = { instance: number; workflow: string; journal: Journal };

async function fromCluster(transport: Transport, instance: number): Promise<Loaded> {
  const path = route`/v1/instances/${instance}`;
  const journal = await readJournal((request) => transport.request(request), transport.coder, `${path}/journal`, {});
  return { instance, journal, workflow: (await transport.request<Instance>({ method: "GET", path })).process };
}

async function fromFile(transport: Transport, file: string | URL): Promise<Loaded> {
  const text = await readFile(file, "utf8");
  const exported = await Promise.try(() => decode(text) as Partial<Exported> | null).catch(() => null);
  if (!["instance", "workflow", "answered", "entries"].every((name) => name in Object(exported)))
    throw new ClusterdError(`${String(file)} is not the output of \`clusterctl workflow journal\``);
  const { instance, workflow, answered, entries } = await transport.coder.open(exported as Exported);
  return { instance, workflow, journal: toJournal(entries, answered) };
}

export async function replayLocally(
  transport: Transport,
  functions: Functions,
  source: number | string | URL,
): Promise<unknown> {
  const { instance, workflow, journal } = await (typeof source === "number"
    ? fromCluster(transport, source)
    : fromFile(transport, source));
  const code = functions.workflows.get(workflow);
  if (!code) throw new ClusterdError(`this program has no workflow function ${workflow}; a plain task has no replay`);
  if (journal.outcomes.length === 0) throw new ReplayError("the instance has not begun", true);
  const execution = new Execution(workflow, instance, code).fresh();
  const own: Execution["own"] = (execution.own = {});
  const { blocked, ending, over } = await replay(execution, journal);
  if (blocked) throw new ReplayError(blocked.message, false, "error" in own ? { cause: own.error } : undefined);
  if (ending?.state === "completed") return own.result;
  if (ending?.state === "failed") throw own.error;
  if (over) throw new ReplayError(ending ? "the function is cancelled" : "the function restarts");
  throw new ReplayError(`the function waits for: ${execution.awaited.join(", ")}`, true);
}
