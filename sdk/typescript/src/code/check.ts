// Replays the unfinished instances of a cluster against this program's workflow functions, without any effect.
import type { Client } from "../client.js";
import { describeIssues, type Schema } from "../definitions.js";
import { isAbsent, UnreadableValueError } from "../errors.js";
import type { Instance } from "../records.js";
import { route, type Transport } from "../transport.js";
import { unpack } from "../values.js";
import type { Functions } from "../worker.js";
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
    if (isAbsent(error)) return undefined; // It has ended and been deleted.
    if (error instanceof UnreadableValueError) return error.message;
    throw error;
  }
}

/** A plain task has no journal, so only its schema can refuse it. */
async function mismatchOfTask(transport: Transport, schema: Schema, given: unknown): Promise<string | undefined> {
  try {
    const { args } = await transport.coder.open({ args: given });
    const { issues } = await schema["~standard"].validate(unpack(args));
    return issues && describeIssues("arguments", issues);
  } catch (error) {
    return String(error);
  }
}

export async function check(client: Client, { workflows, tasks, settings }: Functions): Promise<Mismatch[]> {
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
  for (const workflow of tasks.keys()) {
    const { schema } = settings.get(workflow) as { schema?: Schema };
    for (const state of schema ? ["running", "paused"] : []) {
      for await (const { id, args } of client.transport.list<Instance>("/v1/instances", { process: workflow, state })) {
        const message = await mismatchOfTask(client.transport, schema!, args);
        if (message) found.set(id, { instance: id, workflow, message });
      }
    }
  }
  await Promise.all(Array.from({ length: PARALLEL }, checkSome));
  return [...found.values()].sort((left, right) => left.instance - right.instance);
}
