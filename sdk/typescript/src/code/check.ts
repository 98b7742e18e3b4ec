// Replays the unfinished instances of a cluster against this program's workflow functions, without any effect.
import type { Client } from "../client.js";
import { describeIssues, type Schema } from "../definitions.js";
import { isAbsent, UnreadableValueError } from "../errors.js";
import type { Instance } from "../records.js";
import { route, type Transport } from "../transport.js";
import { unpack } from "../values.js";
import type { Functions } from "../worker.js";
import { replay } from "./answer.js";
import { renamedArgument } from "./comparison.js";
import { outline } from "./defaults.js";
import { Execution } from "./execution.js";
import { readJournal } from "./journal.js";

const PARALLEL = 8;

/** An instance that would wait for other code, or would get a default in place of a recorded value. */
export interface Mismatch {
  instance: number;
  workflow: string;
  /** Names the position, both operations and the source line. */
  message: string;
}

async function mismatchOf(transport: Transport, execution: Execution, args: unknown): Promise<string | undefined> {
  try {
    const path = route`/v1/instances/${execution.instance}/journal`;
    const journal = await readJournal((request) => transport.request(request), transport.coder, path, {});
    if (journal.outcomes.length === 0) return await mismatchOfArguments(transport, execution.code.schema, args);
    execution.isChecked = true;
    return (await replay(execution, journal)).blocked?.message;
  } catch (error) {
    if (isAbsent(error)) return undefined; // It has ended and been deleted.
    if (error instanceof UnreadableValueError) return error.message;
    throw error;
  }
}

/** A plain task has no journal, and neither has an instance that is queued or delayed. */
async function mismatchOfArguments(
  transport: Transport,
  schema: Schema | undefined,
  stored: unknown,
): Promise<string | undefined> {
  if (!schema) return undefined;
  try {
    const given = unpack((await transport.coder.open({ args: stored })).args);
    const result = await schema["~standard"].validate(outline(given));
    return result.issues ? describeIssues("arguments", result.issues) : renamedArgument(schema, given, result.value);
  } catch (error) {
    return String(error);
  }
}

export async function check(client: Client, { workflows, tasks, settings }: Functions): Promise<Mismatch[]> {
  async function* unfinished(process: string) {
    for (const state of ["running", "paused"])
      yield* client.transport.list<Instance>("/v1/instances", { process, state });
  }
  async function* allExecutions() {
    for (const [workflow, code] of workflows)
      for await (const { id, args } of unfinished(workflow))
        yield [new Execution(workflow, id, code).fresh(), args] as const;
  }
  const executions = allExecutions();
  const found = new Map<number, Mismatch>();
  const checkSome = async () => {
    for await (const [execution, args] of executions) {
      const { instance, workflow } = execution;
      const message = await mismatchOf(client.transport, execution, args);
      if (message) found.set(instance, { instance, workflow, message });
    }
  };
  for (const workflow of tasks.keys()) {
    const { schema } = settings.get(workflow) as { schema?: Schema };
    for await (const { id, args } of schema ? unfinished(workflow) : []) {
      const message = await mismatchOfArguments(client.transport, schema, args);
      if (message) found.set(id, { instance: id, workflow, message });
    }
  }
  await Promise.all(Array.from({ length: PARALLEL }, checkSome));
  return [...found.values()].sort((left, right) => left.instance - right.instance);
}
