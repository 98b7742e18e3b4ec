// Replays the unfinished instances of a cluster against this program's workflow functions, without any effect.
// A renamed field shows as an object that loses one member and gets a default for another. In a value that no worker has
// validated yet, the sender may instead have added an unknown member and left out an optional one. That is only a doubt.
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
const ADVICE = "if you have renamed that field, do not deploy yet; a strict check fails for this";

/** An instance that would wait for other code, or would get a default in place of a recorded value. */
export interface Mismatch {
  instance: number;
  workflow: string;
  /** Names the position, both operations and the source line. */
  message: string;
}

type StoredArguments = { args: unknown; args_types?: unknown };

async function mismatchOf(
  transport: Transport,
  execution: Execution,
  stored: StoredArguments,
  doubts: string[],
): Promise<string | undefined> {
  try {
    const path = route`/v1/instances/${execution.instance}/journal`;
    const journal = await readJournal((request) => transport.request(request), transport.coder, path, {});
    if (journal.outcomes.length === 0)
      return await mismatchOfArguments(transport, execution.code.schema, stored, doubts);
    execution.doubts = doubts;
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
  stored: StoredArguments,
  doubts: string[],
): Promise<string | undefined> {
  if (!schema) return undefined;
  try {
    const { args, args_types } = await transport.coder.open(stored);
    const given = unpack(args, args_types);
    const result = await schema["~standard"].validate(outline(given));
    if (result.issues) return describeIssues("arguments", result.issues);
    const renamed = renamedArgument(schema, given, result.value);
    if (renamed) doubts.push(renamed);
    return undefined;
  } catch (error) {
    return String(error);
  }
}

export async function check(client: Client, functions: Functions, strict: boolean): Promise<Mismatch[]> {
  const { workflows, tasks, settings } = functions;
  async function* unfinished(process: string) {
    for (const state of ["running", "paused"])
      yield* client.transport.list<Instance & StoredArguments>("/v1/instances", { process, state });
  }
  async function* allExecutions() {
    for (const [workflow, code] of workflows)
      for await (const { id, args, args_types } of unfinished(workflow))
        yield [new Execution(workflow, id, code).fresh(), { args, args_types }] as const;
  }
  const executions = allExecutions();
  const found = new Map<number, Mismatch>();
  const judge = async (instance: number, workflow: string, find: (doubts: string[]) => Promise<string | undefined>) => {
    const doubts: string[] = [];
    const message = (await find(doubts)) ?? (strict ? doubts[0] : undefined);
    if (message) found.set(instance, { instance, workflow, message });
    else if (doubts[0]) console.error(`warning: ${workflow} ${instance}: ${doubts[0]}; ${ADVICE}`);
  };
  const checkSome = async () => {
    for await (const [execution, args] of executions) {
      const { instance, workflow } = execution;
      execution.notes = [];
      await judge(instance, workflow, (doubts) => mismatchOf(client.transport, execution, args, doubts));
      for (const note of new Set(execution.notes)) console.error(`warning: ${workflow} ${instance}: ${note}`);
    }
  };
  for (const workflow of tasks.keys()) {
    const { schema } = settings.get(workflow) as { schema?: Schema };
    for await (const { id, args, args_types } of schema ? unfinished(workflow) : [])
      await judge(id, workflow, (doubts) =>
        mismatchOfArguments(client.transport, schema, { args, args_types }, doubts),
      );
  }
  await Promise.all(Array.from({ length: PARALLEL }, checkSome));
  return [...found.values()].sort((left, right) => left.instance - right.instance);
}
