// Replays the unfinished instances of a cluster against this program's workflow functions, without any effect.
import type { Client } from "../client.js";
import type { WorkflowCode } from "../definitions.js";
import { ApiError, UnreadableValueError } from "../errors.js";
import { route, type Transport } from "../transport.js";
import { replay } from "./answer.js";
import { Execution } from "./execution.js";
import { readJournal } from "./journal.js";

const PARALLEL = 8;

/** An instance that would wait for other code. */
export interface Mismatch {
  instance: number;
  workflow: string;
  /** Names the position, both operations and the source line. */
  message: string;
}

async function mismatchOf(transport: Transport, execution: Execution): Promise<string | undefined> {
  try {
    const path = route`/v1/instances/${execution.instance}/journal`;
    const journal = await readJournal((request) => transport.request(request), transport.coder, path, {});
    return (await replay(execution, journal)).blocked?.message;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined; // It has ended and been deleted.
    if (error instanceof UnreadableValueError) return error.message;
    throw error;
  }
}

export async function check(client: Client, workflows: ReadonlyMap<string, WorkflowCode>): Promise<Mismatch[]> {
  async function* unfinished() {
    for (const [workflow, code] of workflows) {
      for (const state of ["running", "paused"])
        for await (const { id } of client.list({ workflow, state })) yield new Execution(workflow, id, code).fresh();
    }
  }
  const executions = unfinished();
  const found = new Map<number, Mismatch>();
  const checkSome = async () => {
    for await (const execution of executions) {
      const { instance, workflow } = execution;
      const message = await mismatchOf(client.transport, execution);
      if (message) found.set(instance, { instance, workflow, message });
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, checkSome));
  return [...found.values()].sort((left, right) => left.instance - right.instance);
}
